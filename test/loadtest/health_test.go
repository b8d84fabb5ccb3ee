package loadtest_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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
				return s.Register("get", func() int { testkit.Pass(2 * time.Millisecond); return i }, fmt.Sprint("zone=", i))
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
