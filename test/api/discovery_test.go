package mpreg_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestClientLearnsOfNodes: a client that was given one URL goes on at another node when that one is
// gone. But it asks no other node for its condition, unless it was told of it.
func TestClientLearnsOfNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("where", s.Name) }))
		client, listed := c.ClientOf([]int{0}), c.ClientOf([]int{0}, mpreg.WithoutDiscovery())
		status := func() (string, error) {
			s, err := mpreg.Call[mpreg.Status](t.Context(), client, "mpreg.status")
			return s.Node, err
		}
		for _, each := range []*mpreg.Client{client, listed} {
			_, err := each.Call(t.Context(), "echo", 1)
			testkit.Must(t, err)
		}
		c.Node(0).Kill()
		testkit.Pass(30 * time.Second)
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Error(err)
		}
		if _, err := listed.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("a client that keeps to its list: %v", err)
		}
		for _, client := range []*mpreg.Client{client, client.With(mpreg.AllLocs())} {
			nodes := 0
			for r, err := range client.CallAll(t.Context(), "where") {
				if err != nil {
					t.Errorf("%s: %v", r.Node, err)
				}
				nodes++
			}
			if nodes != 2 {
				t.Errorf("%d nodes were called", nodes)
			}
		}
		if name, err := status(); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("the condition of a node that is gone: that of %q, %v", name, err)
		}
		c.Node(0).Restart()
		testkit.Pass(30 * time.Second)
		if name, err := status(); err != nil || name != "node-0" {
			t.Errorf("the condition of node-0: that of %q, %v", name, err)
		}
	})
}

// TestClientLearnsLater: a client that came before the other nodes learns of them, too, and of those
// that have replaced others since.
func TestClientLearnsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3)
		c.Node(1).Kill()
		c.Node(2).Kill()
		testkit.Pass(time.Minute)
		client := c.ClientOf([]int{0})
		call := func() {
			t.Helper()
			if _, err := client.Call(t.Context(), "echo", 1); err != nil {
				t.Error(err)
			}
		}
		call()
		c.Node(1).Restart()
		testkit.Pass(10 * time.Second)
		c.Node(0).Kill()
		testkit.Pass(10 * time.Second)
		call() // at node 1
		c.Node(2).Restart()
		testkit.Pass(10 * time.Second)
		c.Node(1).Kill()
		testkit.Pass(10 * time.Second)
		call() // at node 2
	})
}

// TestDiscoveryNeedsAuthorization: a client may not be allowed to know the nodes of a cluster.
func TestDiscoveryNeedsAuthorization(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })}
		}))
		client := c.ClientOf([]int{0})
		_, err := client.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
		c.Node(0).Kill()
		testkit.Pass(time.Minute)
		if _, err := client.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("got %v, want unavailable", err)
		}
	})
}

// TestClientWithPeersFunction: a client finds its nodes by a function, and asks again when its node is gone.
func TestClientWithPeersFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		var answer atomic.Pointer[[]string]
		client := mpreg.NewClient("", mpreg.WithDialer(c.Dial), mpreg.WithoutDiscovery(), mpreg.WithPeers(func(context.Context) ([]string, error) {
			if urls := answer.Load(); urls != nil {
				return *urls, nil
			}
			return nil, errors.New("the registry is down")
		}))
		defer client.Close()
		if _, err := client.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), "the registry is down") {
			t.Errorf("without an answer: %v", err)
		}
		for i, urls := range [][]string{{"ws://nowhere", "ws://node-0"}, {"ws://node-0", "ws://node-1"}} {
			answer.Store(&urls)
			testkit.Pass(10 * time.Second)
			if s, err := mpreg.Call[mpreg.Status](t.Context(), client, "mpreg.status"); err != nil || s.Node != c.Node(i).Name() {
				t.Errorf("with %q: %q, %v", urls, s.Node, err)
			}
			c.Node(i).Kill()
		}
	})
}

// TestForeignNodeAtAnAddress: a node of another cluster has got an address that a client knows. The client
// passes it by.
func TestForeignNodeAtAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours := mpreg.DefaultClusterID
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			if i == 1 {
				cfg.ClusterID = ours
			}
		}))
		told := c.ClientOf([]int{0})
		given := c.ClientOf([]int{1, 2}, mpreg.WithClusterID(ours))
		for _, client := range []*mpreg.Client{told, given} {
			_, err := client.Call(t.Context(), "echo", 1)
			testkit.Must(t, err)
		}
		for _, n := range c.Nodes() {
			n.Kill()
		}
		ours = "theirs"
		c.Node(1).Restart()
		testkit.Pass(10 * time.Second)
		for _, client := range []*mpreg.Client{told, given} {
			if _, err := client.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), `"theirs"`) {
				t.Errorf("got %v, want unavailable and the text %s", err, `"theirs"`)
			}
		}
		c.Node(2).Restart()
		testkit.Pass(10 * time.Second)
		for _, client := range []*mpreg.Client{told, given} {
			if _, err := client.Call(t.Context(), "echo", 1); err != nil {
				t.Error(err)
			}
		}
	})
}
