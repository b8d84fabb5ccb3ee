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

// FreePort returns a port of the loopback interface for a program that binds it later. The system
// does not hand out such low ports by itself, so no connection of another test takes it meanwhile.
// Nor does FreePort in another process, because the test holds the UDP port of that number.
func FreePort(t testing.TB) string {
	t.Helper()
	const first, count = 10_000, 20_000
	for range count {
		port := strconv.FormatInt(first+(int64(os.Getpid())*101+portsTried.Add(1))%count, 10)
		if reserve(t, "127.0.0.1:"+port) {
			AwaitClosed(t, port)
			return port
		}
	}
	t.Fatal("no free port")
	return ""
}

// reserve reports whether a TCP address is free and not reserved, and then reserves it until the test ends.
func reserve(t testing.TB, address string) bool {
	t.Helper()
	var lc net.ListenConfig
	reservation, err := lc.ListenPacket(t.Context(), "udp", address)
	if err != nil {
		return false
	}
	t.Cleanup(func() { _ = reservation.Close() })
	l, err := lc.Listen(t.Context(), "tcp", address)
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
