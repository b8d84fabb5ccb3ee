package testkit

import (
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
)

// Nowhere is a URL at which nothing listens.
const Nowhere = "ws://127.0.0.1:1"

// Listen listens on a free port of the loopback interface, and returns the URL.
func Listen(t testing.TB) (l net.Listener, url string) {
	t.Helper()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	Must(t, err)
	return l, "ws://" + l.Addr().String()
}

// FreePort chooses among portCount ports. The next portCount ports serve as their reservations.
const (
	firstPort = 10_000
	portCount = 10_000
)

// FreePort returns a port of the loopback interface for a program that binds it later. The system
// does not hand out such low ports by itself, so no connection of another test takes it meanwhile.
// Nor does FreePort in another process, because the test holds a second port that stands for the first.
func FreePort(t testing.TB) string {
	t.Helper()
	for range portCount {
		port := firstPort + (os.Getpid()*101+int(portsTried.Add(1)))%portCount
		if reserve(t, port) {
			AwaitClosed(t, strconv.Itoa(port))
			return strconv.Itoa(port)
		}
	}
	t.Fatal("no free port")
	return ""
}

// reserve reports whether a TCP port is free and not reserved, and then reserves it until the test ends.
func reserve(t testing.TB, port int) bool {
	t.Helper()
	var lc net.ListenConfig
	reservation, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(port+portCount))
	if err != nil {
		return false
	}
	t.Cleanup(func() { _ = reservation.Close() })
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return false
	}
	Must(t, l.Close())
	return true
}

var portsTried atomic.Int64

// AwaitClosed waits until a port of the loopback interface can be bound again, after the test has closed its listener.
// A child process that another test starts keeps the listener open between its fork and exec.
func AwaitClosed(t testing.TB, port string) {
	t.Helper()
	Eventually(t, "port "+port+" is closed", func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", "127.0.0.1:"+port)
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
}
