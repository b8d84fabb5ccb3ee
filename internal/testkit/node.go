package testkit

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
)

// Quiet is a logger that drops everything, for tests that provoke what nodes
// complain about.
var Quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

// Nowhere is a URL at which nothing listens.
const Nowhere = "ws://127.0.0.1:1"

// Serve runs a node until the test ends. The test fails if the node does not
// drain then. The node logs nothing unless the options have a logger.
func Serve(t testing.TB, cfg mpreg.Config, opts ...mpreg.ServerOption) *mpreg.Server {
	t.Helper()
	s := NewServer(t, cfg, opts...)
	Run(t, s)
	return s
}

// NewServer returns a node that does not run yet. Use [Run] when it has its
// functions. The node logs nothing unless the options have a logger.
func NewServer(t testing.TB, cfg mpreg.Config, opts ...mpreg.ServerOption) *mpreg.Server {
	t.Helper()
	s, err := mpreg.NewServer(cfg, append([]mpreg.ServerOption{mpreg.WithLogger(Quiet)}, opts...)...)
	Must(t, err)
	return s
}

// Run is [Serve] for an existing server. The returned function stops it. If it
// is not called, the end of the test does that.
func Run(t testing.TB, s *mpreg.Server) (stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Serve(ctx) }()
	stopped := false
	stop = func() error {
		stopped = true
		cancel()
		return <-ended
	}
	t.Cleanup(func() {
		if stopped {
			return
		}
		if err := stop(); err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	if err := s.Ready(t.Context()); err != nil {
		cancel()
		stopped = true
		t.Fatalf("not ready: %v; Serve: %v", err, <-ended)
	}
	return stop
}

// Connect returns a client that is closed when the test ends.
func Connect(t testing.TB, url string, opts ...mpreg.ClientOption) *mpreg.Client {
	t.Helper()
	c := mpreg.NewClient(url, append([]mpreg.ClientOption{mpreg.WithLogger(Quiet)}, opts...)...)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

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

// Status returns the node's answer to mpreg.status.
func Status(t testing.TB, s *mpreg.Server) mpreg.Status {
	t.Helper()
	status, err := mpreg.Call[mpreg.Status](t.Context(), s.Client(), "mpreg.status")
	Must(t, err)
	return status
}

// Trio runs three nodes, node-0 to node-2. Each has those before it as its
// peers.
func Trio(t testing.TB, setup func(i int, s *mpreg.Server), opts ...mpreg.ServerOption) [3]*mpreg.Server {
	t.Helper()
	var nodes [3]*mpreg.Server
	var urls []string
	for i := range nodes {
		s := NewServer(t, mpreg.Config{Name: fmt.Sprintf("node-%d", i), Peers: slices.Clone(urls)}, opts...)
		setup(i, s)
		Run(t, s)
		nodes[i] = s
		urls = append(urls, s.URL())
	}
	Acquainted(t, nodes[:]...)
	return nodes
}

// Acquainted waits until each node knows all others and what they offer.
func Acquainted(t testing.TB, nodes ...*mpreg.Server) {
	t.Helper()
	offered := make([][]mpreg.FunctionInfo, len(nodes)) // kept, because listing is slow
	for i, s := range nodes {
		offered[i] = s.Functions()
	}
	for _, s := range nodes {
		Eventually(t, s.Name()+" knows all nodes", func() bool {
			members := s.Members()
			if len(members) != len(nodes) {
				return false
			}
			for _, m := range members {
				i := slices.IndexFunc(nodes, func(n *mpreg.Server) bool { return n.ID() == m.ID })
				if i < 0 {
					return false
				}
				if !reflect.DeepEqual(m.Functions, offered[i]) {
					offered[i] = nodes[i].Functions() // they may have changed
					return false
				}
			}
			return true
		})
	}
}

// Whereabouts registers a function that returns the name of the node that runs
// it.
func Whereabouts(t testing.TB, s *mpreg.Server, name string, locs ...string) {
	t.Helper()
	Must(t, s.Register(name, func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Node }, locs...))
}

// StateAt returns the state that a node has for another one, or "" if it does
// not list it.
func StateAt(s *mpreg.Server, id string) mpreg.MemberState {
	for _, m := range s.Members() {
		if m.ID == id {
			return m.State
		}
	}
	return ""
}
