package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestPeersFromAFunction: a node asks until it finds the others, and an error changes nothing.
func TestPeersFromAFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Peers = nil }),
			mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				if i == 0 {
					return nil
				}
				return []mpreg.ServerOption{mpreg.WithPeers(func(context.Context) ([]string, error) {
					switch calls.Add(1) {
					case 1:
						return nil, errors.New("the registry is not up yet")
					case 2:
						panic("a bug")
					case 3:
						return []string{" WS://node-0"}, nil
					}
					return nil, errors.New("the registry is down again")
				})}
			}))
		testkit.Pass(5 * time.Minute)
		if n := len(c.Node(0).Server().Members()); n != 2 {
			t.Errorf("%d nodes", n)
		}
		if seeds := nodetest.Status(t, c.Node(1).Server()).Seeds; len(seeds) != 2 || seeds[0].URL != "ws://node-0" || seeds[0].Node == "" || seeds[1].Error == "" {
			t.Errorf("the status says %+v", seeds)
		}
		if n := calls.Load(); n < 10 || n > 15 {
			t.Errorf("%d calls in 5 minutes", n)
		}
	})
}

// TestSeedThatReturns checks that the status drops a seed's error once the seed has connected on its own.
func TestSeedThatReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Peers = []string{fmt.Sprint("ws://node-", 1-i)}
		}))
		seed := func() mpreg.Seed { return c.Node(1).Server().Status().Seeds[0] }
		testkit.Must(t, c.Node(0).Stop())
		testkit.Pass(time.Minute)
		if got := seed(); got.Error == "" {
			t.Errorf("while the seed is down: %+v", got)
		}
		c.Node(0).Restart()
		c.WaitConverged()
		if got := seed(); got.Error != "" || got.Node != c.Node(0).Server().ID() {
			t.Errorf("after its restart: %+v", got)
		}
	})
}

// TestOwnURLAsSeed checks that a seed that turns out to be the node itself is no error, because all nodes may share one list.
func TestOwnURLAsSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Config(func(_ int, cfg *mpreg.Config) {
			cfg.Peers = []string{"ws://node-0/alias"}
		}))
		testkit.Pass(time.Minute)
		server := c.Node(0).Server()
		if got := server.Status().Seeds[0]; got.Error != "" || got.Node != server.ID() {
			t.Errorf("got %+v, want the node's own ID and no error", got)
		}
	})
}
