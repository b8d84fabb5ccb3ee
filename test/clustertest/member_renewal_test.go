package clustertest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestRenewedNodeCredentialsLoseNoCall has two nodes call each other while their identities expire at different times.
// A new connection may be closed as a duplicate of the expired one, on which calls are still arriving.
func TestRenewedNodeCredentialsLoseNoCall(t *testing.T) {
	testkit.Slow(t)
	for step := range 6 {
		lifetimes := map[string]time.Duration{
			"node-0": time.Duration(5000+17*step) * time.Millisecond,
			"node-1": time.Duration(6300+29*step) * time.Millisecond,
		}
		authenticate := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			return mpreg.Identity{Name: c.Token, Node: true, Expires: time.Now().Add(lifetimes[c.Token])}, nil
		}
		inBubble(t, lifetimes["node-0"].String(), func(t *testing.T) {
			c := mpregtest.NewCluster(t, 2, mpregtest.Latency(time.Millisecond),
				mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
					return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), mpreg.WithToken(fmt.Sprint("node-", i))}
				}),
				mpregtest.Setup(func(_ int, s *mpreg.Server) error {
					return s.Register("work", func() { testkit.Pass(50 * time.Millisecond) }, s.Name())
				}))
			var callers sync.WaitGroup
			for i := range 2 {
				client := c.Node(i).Server().Client().With(mpreg.At(c.Node(1 - i).Name()))
				callers.Go(func() {
					for start := time.Now(); time.Since(start) < 40*time.Second; {
						if _, err := client.Call(t.Context(), "work"); err != nil {
							t.Errorf("node %d: %v", i, err)
							return
						}
					}
				})
			}
			callers.Wait()
		})
	}
}

// TestExpiryWithUnreachableNode expires all connections at once. Only the node behind NAT can open new ones.
func TestExpiryWithUnreachableNode(t *testing.T) {
	testkit.Slow(t)
	authenticate := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{Node: true, Expires: time.Now().Truncate(5 * time.Second).Add(5 * time.Second)}, nil
	}
	for _, size := range []int{2, 4} {
		inBubble(t, fmt.Sprint(size, " nodes"), func(t *testing.T) {
			c := newUnjoinedCluster(t, size, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				cfg.Peers, cfg.Unreachable = []string{"ws://node-0"}, i == 1
				return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate), mpreg.WithToken("node")}
			})
			c.WaitConverged()
			stopShort, stopLong := keepCallingNeighbors(t, c.Nodes(), 7*time.Millisecond), keepCallingNeighbors(t, c.Nodes(), 700*time.Millisecond)
			testkit.Pass(16 * time.Second)
			stopShort()
			stopLong()
		})
	}
}

// TestTokenRotation follows the guide while calls run that are short, or longer than DrainTimeout.
func TestTokenRotation(t *testing.T) {
	testkit.Large(t)
	for _, size := range []int{3, 20} {
		inBubble(t, fmt.Sprint(size, " nodes"), func(t *testing.T) {
			d := newDirectory(t)
			c := newUnjoinedCluster(t, size, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
				cfg.Peers, cfg.Unreachable = []string{"ws://node-0"}, i == 1
				cfg.TokenFile = d.write(fmt.Sprint(i), "old")
				return nil
			})
			c.WaitConverged()
			stopShort, stopLong := keepCallingNeighbors(t, c.Nodes(), 900*time.Millisecond), keepCallingNeighbors(t, c.Nodes(), 2*time.Minute)
			for _, tokens := range [][]string{{"old", "new"}, {"new", "old"}, {"new"}} {
				for i := range size {
					d.write(fmt.Sprint(i), tokens...)
					testkit.Pass(300 * time.Millisecond)
				}
				testkit.Pass(3 * time.Second)
			}
			testkit.Pass(70 * time.Second)
			stopShort()
			stopLong()
		})
	}
}

// TestShortLivedTokens renews tokens that expire, as JWTs do, while a call outlasts several of them.
func TestShortLivedTokens(t *testing.T) {
	authenticate := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		expires, err := time.Parse(time.RFC3339, c.Token)
		return mpreg.Identity{Node: true, Expires: expires}, err
	}
	inBubble(t, "two nodes", func(t *testing.T) {
		d := newDirectory(t)
		renew := func() string { return d.write("token", time.Now().Add(time.Minute).Format(time.RFC3339)) }
		file := renew()
		c := newUnjoinedCluster(t, 2, func(_ int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.TokenFile = file
			return []mpreg.ServerOption{mpreg.WithAuthenticator(authenticate)}
		})
		c.WaitConverged()
		stop := keepCallingNeighbors(t, c.Nodes(), 3*time.Minute)
		for range 4 {
			testkit.Pass(45 * time.Second)
			renew()
		}
		stop()
	})
}

// TestLeakedTokenRevealsNoSuccessor replaces a token in one step. The node that has only the old one must not be sent
// the new one on the connections that it still has, where its authenticator would see it at the next check.
func TestLeakedTokenRevealsNoSuccessor(t *testing.T) {
	inBubble(t, "token file", func(t *testing.T) {
		d := newDirectory(t)
		file := d.write("token", "old")
		spy := func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			if c.Token == "new" {
				t.Error("the holder of the old token has learned the new one")
			}
			return mpreg.Identity{Node: true, Recheck: time.Second}, nil
		}
		c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Peers, cfg.Unreachable = []string{"ws://node-0"}, i == 2
			if i == 2 {
				return []mpreg.ServerOption{mpreg.WithToken("old"), mpreg.WithAuthenticator(spy)}
			}
			cfg.TokenFile = file
			return nil
		})
		c.WaitConverged()
		stop := keepCallingNeighbors(t, c.Nodes()[:2], 100*time.Millisecond)
		d.write("token", "new")
		testkit.Pass(75 * time.Second)
		stop()
		wantCluster(t, c, 0, 1)
		wantOutside(t, c, 2)
	})
}
