package clustertest_test

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestOnlyAReplicaThatBecameSlowIsDown has a replica beside one that takes 100 ms.
func TestOnlyAReplicaThatBecameSlowIsDown(t *testing.T) {
	testkit.Slow(t)
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		before, after, spread time.Duration
		otherAfter            time.Duration // of the other replica, if that changes too
		options               []mpreg.CallOption
		down                  bool
	}{
		"always slow":            {before: 500 * ms, after: 500 * ms},
		"always slow and uneven": {before: 400 * ms, after: 400 * ms, spread: 3000 * ms},
		"always slow, hedged":    {before: 500 * ms, after: 500 * ms, options: []mpreg.CallOption{mpreg.Hedge(150 * ms)}},
		"both got more work":     {before: 500 * ms, after: 2000 * ms, otherAfter: 400 * ms},
		"became slow":            {before: 100 * ms, after: 500 * ms, down: true},
		"became slower":          {before: 500 * ms, after: 4000 * ms, down: true},
		"began to hang, hedged":  {before: 100 * ms, after: time.Hour, options: []mpreg.CallOption{mpreg.Hedge(150 * ms)}, down: true},
		"began to hang":          {before: 500 * ms, after: time.Hour, options: []mpreg.CallOption{mpreg.Timeout(700 * ms)}, down: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 3)
			var changed atomic.Bool
			work := func(ctx context.Context, d time.Duration) error {
				select {
				case <-time.After(d):
				case <-ctx.Done():
				}
				return ctx.Err()
			}
			c.Node(1).Server().MustRegister("infer", mpreg.Func(func(ctx context.Context) error {
				if changed.Load() {
					return work(ctx, test.after+rand.N(test.spread+1))
				}
				return work(ctx, test.before+rand.N(test.spread+1))
			}, mpreg.Idempotent()))
			c.Node(2).Server().MustRegister("infer", mpreg.Func(func(ctx context.Context) error {
				if changed.Load() {
					return work(ctx, cmp.Or(test.otherAfter, 100*ms))
				}
				return work(ctx, 100*ms)
			}, mpreg.Idempotent()))
			c.WaitConverged()
			client := c.Node(0).Server().Client().With(test.options...)
			keepCalling(t, 250*ms, func(ctx context.Context) { _, _ = client.Call(ctx, "infer") })
			isDownWithin := func(minutes int) (down bool) {
				for range minutes {
					testkit.Pass(time.Minute)
					for _, s := range c.Node(0).Server().Status().Symptoms {
						down = down || strings.HasPrefix(s.Subject, "ejection of")
					}
				}
				return down
			}
			if isDownWithin(15) {
				t.Error("the replica is down before its change")
			}
			changed.Store(true)
			if got := isDownWithin(15); got != test.down {
				t.Errorf("the replica is down after its change: %v, want %v", got, test.down)
			}
		})
	}
}

func TestReplicaThatNeverRespondsToHedgedCallsIsShown(t *testing.T) {
	inBubble(t, "hangs", func(t *testing.T) {
		var log testkit.Journal
		c := mpregtest.NewCluster(t, 3, onAllNodes(mpreg.WithLogger(log.Logger())))
		var hangs atomic.Bool
		hangs.Store(true)
		c.Node(1).Server().MustRegister("find", mpreg.Func(func(ctx context.Context) error {
			if hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		}, mpreg.Idempotent()))
		c.Node(2).Server().MustRegister("find", mpreg.Func(func() {}, mpreg.Idempotent()))
		c.WaitConverged()
		client := c.Node(0).Server().Client().With(mpreg.Hedge(100*time.Millisecond), mpreg.Timeout(time.Hour))
		keepCalling(t, 250*time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "find") })
		testkit.Pass(3 * time.Minute)
		if got := c.Node(0).Server().Status().Ejected; !slices.Equal(got, []string{"node-1"}) {
			t.Errorf("the ejected nodes are %q, want node-1", got)
		}
		if got := strings.Join(log.Take(), "\n"); strings.Count(got, "provider ejected") != 1 {
			t.Errorf("want one warning about the ejection, got:\n%s", got)
		}
		hangs.Store(false)
		testkit.Pass(2 * time.Minute)
		if got := c.Node(0).Server().Status().Ejected; len(got) > 0 {
			t.Errorf("%q are still ejected after the recovery", got)
		}
	})
}
