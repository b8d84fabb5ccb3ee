package clustertest_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// workFor waits for d, or until ctx is done.
func workFor(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestReplicaWithMoreLocsTakesOver checks that the only other replica of a shard gets the call although it
// has more locs, and only after a fault. Node 1 is the best match.
func TestReplicaWithMoreLocsTakesOver(t *testing.T) {
	faults := map[string]func(c *mpregtest.Cluster){
		"crash": func(c *mpregtest.Cluster) { time.AfterFunc(10*time.Millisecond, c.Node(1).Kill) },
		"drain": func(c *mpregtest.Cluster) { go func() { _ = c.Node(1).Stop() }() },
		"hang":  func(c *mpregtest.Cluster) { c.Node(1).Freeze() },
	}
	for fault, inject := range faults {
		for name, option := range map[string]mpreg.CallOption{"plain": mpreg.At(), "key": mpreg.Key("k"), "prefer": mpreg.Prefer("b")} {
			for _, standby := range []int{0, 2} {
				t.Run(fmt.Sprintf("%s,%s,node-%d", fault, name, standby), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
							f := mpreg.Func(func(ctx context.Context) (int, error) { return i, workFor(ctx, 20*time.Millisecond) }, mpreg.Idempotent())
							switch i {
							case 1:
								return s.Register("f", f, "a", "b")
							case standby:
								return s.Register("f", f, "a", "b", "c")
							}
							return nil
						}))
						client := c.Node(0).Client().With(mpreg.At("a"), option, mpreg.Timeout(200*time.Millisecond))
						if fault == "hang" {
							client = client.With(mpreg.Hedge(50 * time.Millisecond))
						}
						wantNode := func(want int) {
							t.Helper()
							for range 20 {
								if got, err := mpreg.Call[int](t.Context(), client, "f"); got != want || err != nil {
									t.Fatalf("got node %d, %v, want node %d", got, err, want)
								}
							}
						}
						wantNode(1)
						inject(c)
						synctest.Wait()
						wantNode(standby)
					})
				})
			}
		}
	}
}

// TestWideRequestsSurviveDeparture checks that far more calls than the retry budget covers move to the other
// replica, also if a concurrency limit throttles the requests.
func TestWideRequestsSurviveDeparture(t *testing.T) {
	testkit.Large(t)
	const shards, requests = 300, 3
	for fault, inject := range map[string]func(*mpregtest.Node){
		"crash": (*mpregtest.Node).Kill,
		"drain": func(n *mpregtest.Node) { _ = n.Stop() },
	} {
		for _, row := range []struct {
			limit, requests int
			after           time.Duration
		}{{0, requests, time.Millisecond / 2}, {0, requests, 10 * time.Millisecond}, {8, 1, 10 * time.Millisecond}} {
			t.Run(fmt.Sprint(fault, row), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
						f := mpreg.Func(func(ctx context.Context) error { return workFor(ctx, 20*time.Millisecond) },
							mpreg.Idempotent(), mpreg.MaxConcurrent(row.limit))
						for n := 0; i > 0 && n < shards; n++ {
							testkit.Must(t, s.Register("f", f, fmt.Sprint("shard=", n)))
						}
						return nil
					}))
					client := c.Node(0).Client()
					testkit.Must(t, client.Ready(t.Context()))
					var wg sync.WaitGroup
					for range row.requests {
						wg.Go(func() {
							r := mpreg.NewRequest()
							r.Add("f").AtEach("shard=*").RequireShards(1)
							if _, err := client.Do(t.Context(), r); err != nil {
								t.Error(err)
							}
						})
					}
					testkit.Pass(row.after)
					inject(c.Node(1))
					wg.Wait()
				})
			})
		}
	}
}

// TestRetriesStayBoundedWhenAllFail checks that the budget applies if no healthy replica is left.
func TestRetriesStayBoundedWhenAllFail(t *testing.T) {
	const calls = 1000
	for _, fault := range []string{"unavailable", "crashed"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				refuse := mpreg.WithInterceptors(func(mpreg.Invoker) mpreg.Invoker {
					return func(context.Context, *mpreg.Invocation) (mpreg.Value, error) {
						return mpreg.Value{}, mpreg.Errorf(mpreg.Unavailable, "not now")
					}
				})
				c := mpregtest.NewCluster(t, 5, onRemoteNodes("f", func() {}, mpreg.Idempotent()),
					mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{refuse} }))
				for i := 1; fault == "crashed" && i < 5; i++ {
					c.Node(i).Kill()
				}
				for range calls {
					if _, err := c.Node(0).Server().Client().Call(t.Context(), "f"); err == nil {
						t.Fatal("the call succeeded")
					}
				}
				const beforeEjection = 4 * 5
				if n := c.Node(0).Server().Status().Retries; n > calls/10+100+beforeEjection {
					t.Errorf("%d retries of %d calls", n, calls)
				}
			})
		})
	}
}

// TestKeyIgnoresBadInput checks that keys stay while their node responds, and move when it does not.
func TestKeyIgnoresBadInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("f", mpreg.Func(func(ctx context.Context, input string) (int, error) {
				switch input {
				case "panic":
					panic(input)
				case "error":
					return 0, mpreg.Errorf(mpreg.Internal, "bad input")
				case "slow":
					return 0, workFor(ctx, time.Hour)
				}
				return i, nil
			}, mpreg.Idempotent()))
		}))
		client := c.Node(0).Client()
		place := func() (nodes [30]int) {
			for key := range nodes {
				var err error
				nodes[key], err = mpreg.Call[int](t.Context(), client.With(mpreg.Key(key)), "f", "")
				testkit.Must(t, err)
			}
			return nodes
		}
		before := place()
		for _, input := range []string{"panic", "error", "slow"} {
			for key := range 3 {
				for range 20 {
					_, _ = client.With(mpreg.Key(key), mpreg.Timeout(time.Millisecond)).Call(t.Context(), "f", input)
				}
				if got := place(); got != before {
					t.Fatalf("after %s: got %v, want %v", input, got, before)
				}
			}
		}
		c.Node(1).Kill()
		for key, node := range place() {
			if node == 1 || before[key] != 1 && node != before[key] {
				t.Errorf("key %d went from node %d to node %d", key, before[key], node)
			}
		}
	})
}

// TestPreferLeavesBrokenZone checks that calls leave a zone of three nodes for a single node with more locs,
// and return after the repair. A call starts every 20 ms, whether or not earlier ones have ended.
func TestPreferLeavesBrokenZone(t *testing.T) {
	testkit.Large(t)
	const calls, outside = 400, 4
	for _, fault := range []string{"errors", "timeouts", "cancellations", "no deadline"} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var broken atomic.Bool
				c := mpregtest.NewCluster(t, 5, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
					f := func(ctx context.Context) (int, error) {
						switch {
						case i == outside || !broken.Load():
							return i, workFor(ctx, 30*time.Millisecond)
						case fault == "errors":
							return i, mpreg.Errorf(mpreg.Failed, "database is down")
						}
						return i, workFor(ctx, time.Hour)
					}
					switch i {
					case 0:
						return nil
					case outside:
						return s.Register("f", f, "zone-b", "spare")
					}
					return s.Register("f", f, "zone-a")
				}))
				client := c.Node(0).Client().With(mpreg.Prefer("zone-a"))
				if fault == "timeouts" {
					client = client.With(mpreg.Timeout(70 * time.Millisecond))
				}
				servedOutside := func() int64 {
					var n atomic.Int64
					var wg sync.WaitGroup
					all, cancelAll := context.WithCancel(t.Context())
					for range calls {
						wg.Go(func() {
							ctx, cancel := context.WithCancel(all)
							defer cancel()
							if fault == "cancellations" {
								defer time.AfterFunc(70*time.Millisecond, cancel).Stop()
							}
							if node, err := mpreg.Call[int](ctx, client, "f"); err == nil && node == outside {
								n.Add(1)
							}
						})
						testkit.Pass(20 * time.Millisecond)
					}
					cancelAll()
					wg.Wait()
					return n.Load()
				}
				if n := servedOutside(); n > 0 {
					t.Errorf("healthy: %d of %d calls left the zone", n, calls)
				}
				broken.Store(true)
				if n := servedOutside(); n < calls*2/3 {
					t.Errorf("broken: only %d of %d calls left the zone", n, calls)
				}
				broken.Store(false)
				for range 4 { // 32 s
					servedOutside()
				}
				if n := servedOutside(); n > calls/10 {
					t.Errorf("repaired: %d of %d calls still leave the zone", n, calls)
				}
			})
		})
	}
}
