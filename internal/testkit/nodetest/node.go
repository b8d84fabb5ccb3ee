// Package nodetest runs nodes and clients that stop when their test ends. Only tests import it.
//
// Unlike package testkit, it imports the root package. If a package of the library has tests in its own
// package, none of its tests may import nodetest: Go would compile everything between the two again.
package nodetest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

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
	s, err := mpreg.NewServer(cfg, append([]mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}, opts...)...)
	testkit.Must(t, err)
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
	c := mpreg.NewClient(url, append([]mpreg.ClientOption{mpreg.WithLogger(testkit.Quiet)}, opts...)...)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Status returns the node's answer to mpreg.status.
func Status(t testing.TB, s *mpreg.Server) mpreg.Status {
	t.Helper()
	status, err := mpreg.Call[mpreg.Status](t.Context(), s.Client(), "mpreg.status")
	testkit.Must(t, err)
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
		testkit.Eventually(t, s.Name()+" knows all nodes", func() bool {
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
	testkit.Must(t, s.Register(name, func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Node }, locs...))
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

// AsError returns err as an *mpreg.Error, which all errors of calls are.
func AsError(t testing.TB, err error) *mpreg.Error {
	t.Helper()
	if err == nil {
		t.Fatal("the call succeeded, want an error")
	}
	e, ok := errors.AsType[*mpreg.Error](err)
	if !ok {
		t.Fatalf("got the %T %q, want an *mpreg.Error", err, err)
	}
	return e
}
