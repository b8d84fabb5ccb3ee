package loadtest_test

import (
	"context"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const getCalls = 500

// callsBesideStreams returns how many calls ran on the node with the subscriptions.
func callsBesideStreams(t *testing.T, subscriptions int) int64 {
	var ran [3]atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		watch := func(ctx context.Context) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				yield(1, nil)
				<-ctx.Done()
			}
		}
		c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond),
			quietNodes,
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 0 {
					return nil
				}
				if i == 1 {
					s.MustRegister("watch", watch)
				}
				return s.Register("get", func() { ran[i].Add(1); testkit.Pass(100 * time.Millisecond) })
			}))
		client := c.Node(0).Client()
		ctx, cancel := context.WithCancel(t.Context())
		var streams, running sync.WaitGroup
		defer streams.Wait()
		defer cancel()
		for range subscriptions {
			streams.Go(func() {
				for range mpreg.Stream[int](ctx, client, "watch") {
				}
			})
		}
		testkit.Pass(time.Minute)
		for range getCalls {
			running.Go(func() {
				if _, err := client.Call(t.Context(), "get"); err != nil {
					t.Error(err)
				}
			})
			testkit.Pass(20 * time.Millisecond)
		}
		running.Wait()
	})
	return ran[1].Load()
}

func TestIdleStreamsDoNotUnbalanceCalls(t *testing.T) {
	testkit.Large(t)
	if n := callsBesideStreams(t, 0); n < getCalls/3 {
		t.Fatalf("control: %d of %d calls ran on the first provider", n, getCalls)
	}
	if n := callsBesideStreams(t, 20); n < getCalls/3 {
		t.Errorf("only %d of %d calls ran on the provider that has 20 idle streams", n, getCalls)
	}
}

// meanWait returns the mean time in a queue, for log-normal durations with a mean of 2 s.
func meanWait(t *testing.T, sigma float64) time.Duration {
	const nodes, slots, calls, mean, load = 4, 4, 1500, float64(2 * time.Second), 0.6
	var waited atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1+nodes,
			quietNodes,
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 0 {
					return nil
				}
				return s.Register("generate", mpreg.Func(testkit.Pass, mpreg.MaxConcurrent(slots)))
			}))
		client := c.Node(0).Client()
		random := rand.New(rand.NewPCG(1, 1))
		var running sync.WaitGroup
		for range calls {
			testkit.Pass(time.Duration(random.ExpFloat64() * mean / (nodes * slots * load)))
			takes := time.Duration(mean * math.Exp(sigma*random.NormFloat64()-sigma*sigma/2))
			running.Go(func() {
				start := time.Now()
				if _, err := client.Call(t.Context(), "generate", takes); err != nil {
					t.Error(err)
				}
				waited.Add(int64(time.Since(start) - takes))
			})
		}
		running.Wait()
	})
	return time.Duration(waited.Load() / calls).Round(time.Millisecond)
}

func TestUnevenInputsDoNotPileUp(t *testing.T) {
	testkit.Large(t)
	const tolerated = 120 * time.Millisecond
	if wait := meanWait(t, 0); wait > tolerated {
		t.Fatalf("control: calls of equal duration waited %v on average", wait)
	}
	if wait := meanWait(t, 1); wait > tolerated {
		t.Errorf("calls waited %v on average while 40%% of the slots were free", wait)
	}
}

// TestStreamLifetimeDoesNotSkewBalancing checks that one long subscription does not make its provider look slow.
func TestStreamLifetimeDoesNotSkewBalancing(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var open [3]atomic.Int32
		c := mpregtest.NewCluster(t, 4, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == len(open) {
				return nil
			}
			return s.Register("watch", func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					open[i].Add(1)
					defer open[i].Add(-1)
					yield(1, nil)
					<-ctx.Done()
				}
			})
		}))
		var streams sync.WaitGroup
		defer streams.Wait()
		subscribe := func(d time.Duration) {
			streams.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), d)
				defer cancel()
				for range c.Node(3).Server().Client().Stream(ctx, "watch") {
				}
			})
			testkit.Pass(10 * time.Millisecond)
		}
		for range 30 {
			subscribe(100 * time.Millisecond)
		}
		subscribe(time.Minute)
		streams.Wait()
		for range 300 {
			subscribe(10 * time.Second)
		}
		if counts := []int32{open[0].Load(), open[1].Load(), open[2].Load()}; slices.Min(counts) < 90 {
			t.Errorf("the providers got %v of 300 subscriptions", counts)
		}
	})
}

// TestBusyZoneShedsOnlyItsExcess checks that time in a queue does not pass for ill health. The zone can serve 40 calls a second.
func TestBusyZoneShedsOnlyItsExcess(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var inZone atomic.Int64
		c := providers(t, 6, func(node int) any {
			return mpreg.Func(func(ctx context.Context) error {
				inZone.Add(when[int64](node <= 2, 1))
				return sleep(ctx, time.Second/10)
			}, mpreg.MaxConcurrent(2))
		}, mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Prefer = []string{fmt.Sprint("near=", i <= 2)} }))
		client := c.Node(0).Server().Client().With(mpreg.Timeout(5 * time.Second))
		for _, row := range []struct{ offered, least float64 }{{60, 22}, {25, 21}} {
			inZone.Store(0)
			failed, _ := failuresOf(row.offered, 40*time.Second, func() error {
				_, err := client.Call(t.Context(), "f")
				return err
			})
			if served := float64(inZone.Load()) / 40; failed > 0 || served < row.least {
				t.Errorf("of %v calls a second, the zone served %.0f; %d failed", row.offered, served, failed)
			}
		}
	})
}

// TestTwoKindsOfInputEjectNobody has so many long calls that a provider's latest few durations may or may not show them.
func TestTwoKindsOfInputEjectNobody(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var ran [3]atomic.Int64
		c := providers(t, 2, func(node int) any {
			return func(ctx context.Context) error {
				ran[node].Add(1)
				return sleep(ctx, 20*time.Millisecond+when(rand.IntN(4) == 0, time.Second))
			}
		})
		_, made := failuresOf(30, 3*time.Minute, func() error {
			_, err := c.Node(0).Server().Client().Call(t.Context(), "f")
			return err
		})
		if least := min(ran[1].Load(), ran[2].Load()); least < made/3 {
			t.Errorf("one of two equal providers ran %d of %d calls", least, made)
		}
	})
}

// TestChainsUseAllReplicas has one provider of the first step, which can serve only half of the second.
func TestChainsUseAllReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := providers(t, 4, func(int) any { return mpreg.Func(sleep, mpreg.MaxConcurrent(2)) })
		c.Node(1).Server().MustRegister("first", func() time.Duration { return 50 * time.Millisecond })
		c.WaitConverged()
		client := c.Node(0).Server().Client().With(mpreg.Timeout(300 * time.Millisecond))
		failed, made := failuresOf(80, 10*time.Second, func() error {
			r := mpreg.NewRequest()
			r.Add("f", r.Add("first"))
			_, err := client.Do(t.Context(), r)
			return err
		})
		if failed > 0 {
			t.Errorf("%d of %d requests failed", failed, made)
		}
	})
}

// TestCallsOfOthersDoNotRepelCoordinator has long calls of another coordinator on both providers, of which this one sees only its own.
func TestCallsOfOthersDoNotRepelCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ran [3]atomic.Int64
		c := providers(t, 2, func(node int) any {
			return func(ctx context.Context, d time.Duration) error {
				ran[node].Add(1)
				return sleep(ctx, d)
			}
		})
		var long sync.WaitGroup
		defer long.Wait()
		for range 20 {
			long.Go(func() { _, _ = c.Node(0).Server().Client().Call(t.Context(), "f", time.Minute) })
		}
		_, made := failuresOf(20, 10*time.Second, func() error {
			_, err := c.Node(1).Server().Client().Call(t.Context(), "f", time.Second/10)
			return err
		})
		if own := ran[1].Load(); own < made/3 {
			t.Errorf("the coordinator ran %d of its %d calls", own, made)
		}
	})
}
