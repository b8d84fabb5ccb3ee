package loadtest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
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

func TestBrokenNodeIsAvoidedForAllItsFunctions(t *testing.T) {
	testkit.Large(t)
	for _, functions := range []int{1, 40} {
		t.Run(fmt.Sprint(functions), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var broken atomic.Bool
				c := mpregtest.NewCluster(t, 15, quietNodes, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					for f := 0; f < functions && i >= 10; f++ {
						s.MustRegister(fmt.Sprint("method", f), func() error {
							if i == 10 && broken.Load() {
								return errors.New("no database")
							}
							testkit.Pass(10 * time.Millisecond)
							return nil
						})
					}
					return nil
				}))
				const calls = 3000
				minute := func() int64 {
					var failed atomic.Int64
					var wg sync.WaitGroup
					for range calls {
						wg.Go(func() {
							client := c.Node(rand.IntN(10)).Server().Client()
							if _, err := client.Call(t.Context(), fmt.Sprint("method", rand.IntN(functions))); err != nil {
								failed.Add(1)
							}
						})
						testkit.Pass(time.Minute / calls)
					}
					wg.Wait()
					return failed.Load()
				}
				minute()
				broken.Store(true)
				minute()
				if failed := minute(); failed > calls/20 {
					t.Errorf("with %d functions, %d of %d calls fail in the second minute; round robin would lose %d", functions, failed, calls, calls/5)
				}
			})
		})
	}
}

func TestBrokenProviderCostsFewCalls(t *testing.T) {
	testkit.Large(t)
	for _, fault := range []string{"panics", "returns an error", "hangs"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 4, quietNodes, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == 0 {
						return nil
					}
					return s.Register("price", func(ctx context.Context) error {
						switch {
						case i != 1:
							testkit.Pass(10 * time.Millisecond)
							return nil
						case fault == "panics":
							panic("no database")
						case fault == "hangs":
							<-ctx.Done()
						}
						return errors.New("no database")
					})
				}))
				client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Second))
				run := func(calls int, gap time.Duration) int64 {
					var failed atomic.Int64
					var wg sync.WaitGroup
					for range calls {
						wg.Go(func() {
							if _, err := client.Call(t.Context(), "price"); err != nil {
								failed.Add(1)
							}
						})
						testkit.Pass(gap)
					}
					wg.Wait()
					return failed.Load()
				}
				run(3000, 20*time.Millisecond) // a minute in which to learn
				const calls = 10_000
				if failed := run(calls, 2*time.Millisecond); failed > calls/500 {
					t.Errorf("the function %s on one of three nodes; a minute later, %d of %d calls in 20 s fail", fault, failed, calls)
				}
			})
		})
	}
}

const tenantCalls = 300

// leftZone returns how many calls of the well-behaved tenant ran outside zone 0.
func leftZone(t *testing.T, entry int) (n int) {
	synctest.Test(t, func(t *testing.T) {
		limit := func(_ context.Context, inv *mpreg.Invocation) error {
			if inv.Headers["tenant"] == "noisy" {
				return mpreg.Errorf(mpreg.ResourceExhausted, "rate limit reached")
			}
			return nil
		}
		c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond),
			mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
				return []mpreg.ServerOption{quiet, mpreg.WithEntryAuthorizer(limit)}
			}),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 2 {
					return nil
				}
				s.MustRegister("get", func() int { testkit.Pass(2 * time.Millisecond); return i })
				return s.SetResources(fmt.Sprint("zone=", i))
			}))
		quiet := c.Node(entry).Client().With(mpreg.Prefer("zone=0"))
		noisy := c.Node(entry).Client().With(mpreg.Prefer("zone=0"), mpreg.Header("tenant", "noisy"))
		for range tenantCalls {
			_, _ = noisy.Call(t.Context(), "get")
			zone, err := mpreg.Call[int](t.Context(), quiet, "get")
			if err != nil {
				t.Fatal(err)
			}
			n += zone
			testkit.Pass(10 * time.Millisecond)
		}
	})
	return n
}

func TestRateLimitedCallerMovesNobody(t *testing.T) {
	if n := leftZone(t, 2); n > tenantCalls/20 {
		t.Fatalf("control: %d of %d calls left the zone", n, tenantCalls)
	}
	if n := leftZone(t, 0); n > tenantCalls/20 {
		t.Errorf("%d of %d calls left their healthy zone because another tenant was rate limited", n, tenantCalls)
	}
}

// providers starts a coordinator, which is node 0, and n nodes that provide f.
func providers(t *testing.T, n int, f func(node int) any, opts ...mpregtest.Option) *mpregtest.Cluster {
	setup := mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i == 0 {
			return nil
		}
		return s.Register("f", f(i))
	})
	return mpregtest.NewCluster(t, 1+n, append(opts, quietNodes, mpregtest.Latency(time.Millisecond/2), setup)...)
}

// failuresOf makes calls that arrive at random for some time, and counts those that fail.
func failuresOf(perSecond float64, d time.Duration, call func() error) (failed, made int64) {
	var calls sync.WaitGroup
	var failures atomic.Int64
	for end := time.Now().Add(d); time.Now().Before(end); made++ {
		calls.Go(func() { failures.Add(when[int64](call() != nil, 1)) })
		testkit.Pass(time.Duration(rand.ExpFloat64() / perSecond * float64(time.Second)))
	}
	calls.Wait()
	return failures.Load(), made
}

// TestFanOutsAloneEjectBrokenProvider checks that neither the cancellation of the other elements nor their full queues hide
// which provider is broken.
func TestFanOutsAloneEjectBrokenProvider(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := providers(t, 3, func(node int) any {
			return mpreg.Func(func(ctx context.Context, d time.Duration) error {
				return cmp.Or(failIf(node == 1), sleep(ctx, when(node != 1, d)))
			}, mpreg.MaxConcurrent(4))
		})
		client := c.Node(0).Server().Client()
		failed := 0
		for i := range 60 {
			r := mpreg.NewRequest()
			r.Add("f", r.Add("echo", slices.Repeat([]time.Duration{50 * time.Millisecond}, 60)).Each())
			_, err := client.Do(t.Context(), r)
			failed += when(err != nil && i >= 30, 1)
			testkit.Pass(time.Second)
		}
		if failed > 4 { // a probe every 15 s
			t.Errorf("%d of the last 30 fan-outs failed", failed)
		}
	})
}

func TestStreamsThatStallEjectTheirProvider(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := providers(t, 3, func(node int) any {
			return func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					_ = yield(1, nil) && yield(2, sleep(ctx, time.Second/5+when(node == 1, forever)))
				}
			}
		})
		client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Second))
		stream := func() (err error) {
			for _, failure := range client.Stream(t.Context(), "f") {
				err = failure
			}
			return err
		}
		failuresOf(20, 30*time.Second, stream)
		if failed, made := failuresOf(20, time.Minute, stream); failed > made/25 {
			t.Errorf("%d of %d streams failed", failed, made)
		}
	})
}

// TestReplicasThatBreakTogether checks that the limit on ejection does not keep broken replicas in use.
func TestReplicasThatBreakTogether(t *testing.T) {
	testkit.Large(t)
	for _, replicas := range []int{3, 4} {
		for _, fault := range []string{"fail", "hang"} {
			synctest.Test(t, func(t *testing.T) {
				var broken atomic.Bool
				c := providers(t, replicas, func(node int) any {
					return func(ctx context.Context) error {
						affected := broken.Load() && node <= 2
						return cmp.Or(sleep(ctx, 20*time.Millisecond+when(affected && fault == "hang", forever)), failIf(affected))
					}
				})
				client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Second))
				call := func() error {
					_, err := client.Call(t.Context(), "f")
					return err
				}
				failuresOf(rate, warmUp, call)
				broken.Store(true)
				failed, made := failuresOf(rate, window, call)
				t.Logf("2 of %d replicas %s: %d of %d calls are lost", replicas, fault, failed, made)
				if failed > made/15 {
					t.Errorf("lost %d calls, want at most %d", failed, made/15)
				}
			})
		}
	}
}

func TestMajorityOfFailingStreamsIsEjected(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		c := providers(t, 5, func(node int) any {
			return func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					_ = yield(1, sleep(ctx, 10*time.Millisecond)) && yield(2, failIf(node <= 3))
				}
			}
		})
		failed, made := failuresOf(rate, time.Minute, func() (err error) {
			for _, failure := range c.Node(0).Server().Client().Stream(t.Context(), "f") {
				err = failure
			}
			return err
		})
		if failed > made/4 {
			t.Errorf("%d of %d streams failed, want far fewer than the 60%% of round robin", failed, made)
		}
	})
}
