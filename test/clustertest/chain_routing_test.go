package clustertest_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// withAndWithoutChains runs a test twice, because a chain must not change whether a request succeeds.
func withAndWithoutChains(t *testing.T, test func(t *testing.T, c *chainRig), opts ...mpregtest.Option) {
	t.Helper()
	inBubble(t, "chained", func(t *testing.T) { test(t, newChainRig(t, opts...)) })
	inBubble(t, "separate", func(t *testing.T) {
		c := newChainRig(t, opts...)
		c.disableChains()
		test(t, c)
	})
}

func sleepStep(d time.Duration) chainStep {
	return func(ctx context.Context, s string) (string, error) {
		select {
		case <-time.After(d):
			return s + "-", nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

func TestChainAvoidsBadFollower(t *testing.T) {
	testkit.Large(t)
	const requests, tolerated = 200, 40
	for name, test := range map[string]struct {
		takes, timeout, interval time.Duration // an interval of 0 makes the requests sequential
		input                    int           // bytes; a large one stays on the bad node
	}{
		"times out":                     {time.Hour, time.Second, 0, 1},
		"is slow":                       {500 * time.Millisecond, time.Minute, 0, 1},
		"hangs so far":                  {time.Hour, time.Minute, 20 * time.Millisecond, 1},
		"is slow on a large input":      {500 * time.Millisecond, time.Minute, 0, 2000},
		"hangs so far on a large input": {time.Hour, time.Minute, 200 * time.Millisecond, 2000},
	} {
		t.Run(name, func(t *testing.T) {
			withAndWithoutChains(t, func(t *testing.T, c *chainRig) {
				var bad atomic.Int32
				c.provide(1, "a", func(context.Context, string) (string, error) { return strings.Repeat("x", test.input), nil })
				c.provide(2, "b c", nil)
				c.provide(1, "b", func(ctx context.Context, s string) (string, error) {
					bad.Add(1)
					return sleepStep(test.takes)(ctx, s)
				})
				c.client = c.client.With(mpreg.Timeout(test.timeout))
				var running sync.WaitGroup
				for range requests {
					running.Go(func() { _, _ = c.run(t.Context()) })
					if testkit.Pass(test.interval); test.interval == 0 {
						running.Wait()
					}
				}
				running.Wait()
				if n := bad.Load(); n > tolerated {
					t.Errorf("%d of %d requests used the bad provider", n, requests)
				}
			}, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 1000 }))
		})
	}
}

func TestChainLosesOnlyProviderOfLeader(t *testing.T) {
	withAndWithoutChains(t, func(t *testing.T, c *chainRig) {
		c.provide(1, "a", nil, mpreg.Idempotent())
		c.provide(1, "b c", sleepStep(10*time.Second), mpreg.Idempotent())
		c.provide(2, "b c", sleepStep(10*time.Second), mpreg.Idempotent())
		done := c.start(t.Context())
		c.Node(1).Kill()
		if got := <-done; got.Err != nil || got.Value != "a--" {
			t.Errorf("got %q, %v; want %q", got.Value, got.Err, "a--")
		}
	})
}

// TestDrainWithManyChains has more followers left to another node than the retry budget would allow.
func TestDrainWithManyChains(t *testing.T) {
	withAndWithoutChains(t, func(t *testing.T, c *chainRig) {
		c.provide(1, "a b c", sleepStep(20*time.Second))
		var requests []<-chan testkit.Outcome[string]
		for range 200 {
			requests = append(requests, testkit.Later(func() (string, error) { return c.run(t.Context()) }))
		}
		testkit.Pass(time.Second)
		c.provide(2, "a b c", nil)
		testkit.Must(t, c.Node(1).Stop())
		for _, done := range requests {
			if got := <-done; got.Err != nil || got.Value != "-bc" {
				t.Fatalf("got %q, %v; want %q", got.Value, got.Err, "-bc")
			}
		}
	})
}

func TestChainArgumentsLargerThanMessage(t *testing.T) {
	const limit, size = 1 << 20, 400_000
	withAndWithoutChains(t, func(t *testing.T, c *chainRig) {
		c.provide(1, "a", func(context.Context, string) (string, error) { return strings.Repeat("x", size), nil })
		c.Node(1).Server().MustRegister("total", func(parts map[string]string) int { return len(parts["x"] + parts["y"] + parts["z"]) })
		c.WaitConverged()
		r := mpreg.NewRequest()
		part := r.Add("a", "")
		total := r.Add("total", map[string]any{"x": part, "y": part, "z": part})
		response, err := c.client.Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[int](response, total); got != 3*size || err != nil {
			t.Errorf("got %d, %v", got, err)
		}
	}, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxMessageBytes = limit }))
}
