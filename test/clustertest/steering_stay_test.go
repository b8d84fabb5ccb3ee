package clustertest_test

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
)

// TestClientKeepsItsOnlyURL has pauses that the client sits out, and longer ones during which it fails over.
func TestClientKeepsItsOnlyURL(t *testing.T) {
	testkit.Slow(t)
	for _, pause := range []time.Duration{2 * time.Second, 5 * time.Second, 20 * time.Second} {
		inBubble(t, fmt.Sprint(pause), func(t *testing.T) {
			c := newSteeringCluster(t, 3, zones(1))
			cl := c.client(c.urls(0), mpreg.Prefer("zone=2"))
			callFor := func(d time.Duration) {
				for end := time.Now().Add(d); time.Now().Before(end); testkit.Pass(time.Second) {
					_ = cl.call("work", 0)
				}
			}
			for range 2 {
				callFor(20 * time.Second)
				c.Node(0).Freeze()
				time.AfterFunc(pause, c.Node(0).Thaw)
			}
			callFor(10 * time.Minute)
			cl.mustCall("work", 0)
			if cl.node() != 0 {
				t.Errorf("the client is on node %d, want 0", cl.node())
			}
		})
	}
}

func TestOptionalCommandIsNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 50 * time.Millisecond
		c := newSteeringCluster(t, 3)
		cl := c.client(c.urls(0, 1, 2))
		cl.mustCall("remote", 0)
		c.Node(2).Freeze()
		for range 100 {
			r := mpreg.NewRequest()
			r.Add("remote", 0).Optional(limit, 0)
			start := time.Now()
			if _, err := cl.Do(t.Context(), r); err != nil || time.Since(start) > 2*limit {
				t.Fatalf("got %v after %v of fake time, want the fallback after %v", err, time.Since(start), limit)
			}
			testkit.Pass(200 * time.Millisecond)
		}
	})
}

func TestClientKeepsPeersOfFailingRegistry(t *testing.T) {
	for _, fault := range []string{"fails", "hangs"} {
		inBubble(t, fault, func(t *testing.T) {
			c := newSteeringCluster(t, 2)
			var down atomic.Bool
			cl := c.client("", mpreg.WithoutDiscovery(), mpreg.WithPeers(func(ctx context.Context) ([]string, error) {
				if !down.Load() {
					return urls(0, 1), nil
				}
				if fault == "hangs" {
					<-ctx.Done()
				}
				return nil, errors.New("the registry is down")
			}))
			cl.mustCall("work", 0)
			down.Store(true)
			testkit.Must(t, c.Node(cl.node()).Stop())
			cl.mustCall("work", 0)
		})
	}
}
