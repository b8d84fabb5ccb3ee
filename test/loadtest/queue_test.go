package loadtest_test

import (
	"context"
	"errors"
	"fmt"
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

const possibleCalls = 400 // 8 slots for 5 s, at 100 ms per call

// goodput returns how many calls succeed if the given percentage has a long timeout.
func goodput(t *testing.T, percentLong int) int64 {
	var succeeded atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		infer := func(ctx context.Context, d time.Duration) error {
			select {
			case <-time.After(d):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		c := mpregtest.NewCluster(t, 1, mpregtest.Latency(5*time.Millisecond),
			quietNodes,
			mpregtest.Setup(func(_ int, s *mpreg.Server) error {
				return s.Register("infer", mpreg.Func(infer, mpreg.MaxConcurrent(8)))
			}))
		client := c.Client()
		random := rand.New(rand.NewPCG(1, 1))
		var calls sync.WaitGroup
		for range 3 * possibleCalls {
			testkit.Pass(time.Duration(random.ExpFloat64() * float64(time.Second) / 240))
			takes := time.Duration(70+random.IntN(61)) * time.Millisecond
			timeout := 250 * time.Millisecond
			if random.IntN(100) < percentLong {
				timeout = 30 * time.Second
			}
			calls.Go(func() {
				if _, err := client.With(mpreg.Timeout(timeout)).Call(t.Context(), "infer", takes); err == nil {
					succeeded.Add(1)
				}
			})
		}
		calls.Wait()
	})
	return succeeded.Load()
}

func TestFewLongTimeoutsKeepGoodput(t *testing.T) {
	testkit.Large(t)
	uniform, mixed := goodput(t, 0), goodput(t, 2)
	if uniform < possibleCalls*85/100 {
		t.Fatalf("control: only %d of a possible %d calls succeeded with equal timeouts", uniform, possibleCalls)
	}
	if mixed < possibleCalls*85/100 {
		t.Errorf("%d of a possible %d calls succeeded when 2%% had a long timeout, and %d when none had", mixed, possibleCalls, uniform)
	}
}

// TestFanOutsWaitAtAnyDepth makes overlapping fan-outs of a full function from functions that are nested to some depth.
func TestFanOutsWaitAtAnyDepth(t *testing.T) {
	clients := map[string]func(context.Context, *mpreg.Server) *mpreg.Client{
		"FromContext":   func(ctx context.Context, _ *mpreg.Server) *mpreg.Client { return mpreg.FromContext(ctx) },
		"Server.Client": func(_ context.Context, s *mpreg.Server) *mpreg.Client { return s.Client() },
	}
	for clientName, clientOf := range clients {
		for name, fanOut := range fanOuts {
			for _, depth := range []int{1, 4} {
				t.Run(fmt.Sprint(clientName, "/", name, "/", depth), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := mpregtest.NewCluster(t, 3, mpregtest.Latency(3*time.Millisecond), quietNodes)
						c.Node(2).Server().MustRegister("embed", mpreg.Func(sleep, mpreg.MaxConcurrent(2)))
						for level := 1; level <= depth; level++ {
							s := c.Node(level % 2).Server()
							s.MustRegister(fmt.Sprint("level", level), func(ctx context.Context) error {
								if level == depth {
									return fanOut(ctx, clientOf(ctx, s), "embed")
								}
								_, err := clientOf(ctx, s).Call(ctx, fmt.Sprint("level", level+1))
								return err
							})
						}
						c.WaitConverged()
						callAtOnce(t, c.Client(), 15, "level1")
					})
				})
			}
		}
	}
}

// fanOuts call a function that takes a duration.
var fanOuts = map[string]func(ctx context.Context, c *mpreg.Client, function string) error{
	"map": func(ctx context.Context, c *mpreg.Client, function string) error {
		r := mpreg.NewRequest()
		r.Add(function, r.Add("echo", slices.Repeat([]time.Duration{time.Second / 10}, 12)).Each())
		_, err := c.Do(ctx, r)
		return err
	},
	"graph": func(ctx context.Context, c *mpreg.Client, function string) error {
		r := mpreg.NewRequest()
		for range 12 {
			r.Add(function, time.Second/10)
		}
		_, err := c.Do(ctx, r)
		return err
	},
	"CallAll": func(ctx context.Context, c *mpreg.Client, function string) (err error) {
		for _, failure := range c.CallAll(ctx, function, time.Second/10) {
			err = errors.Join(err, failure)
		}
		return err
	},
}

func callAtOnce(t *testing.T, client *mpreg.Client, n int, function string) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			if _, err := client.Call(t.Context(), function); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}

// TestHotKeyLosesNoCall offers one key 70% of what eight replicas can serve. A call can wait for only two others.
func TestHotKeyLosesNoCall(t *testing.T) {
	const service, patience = 200 * time.Millisecond, 610 * time.Millisecond
	for _, sendsTimeout := range []bool{true, false} {
		for _, coordinators := range []int{1, 4} {
			t.Run(fmt.Sprint("timeout sent: ", sendsTimeout, ", coordinators: ", coordinators), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, 8, mpregtest.Latency(time.Millisecond), mpregtest.Setup(func(_ int, s *mpreg.Server) error {
						return s.Register("f", mpreg.Func(sleep, mpreg.MaxConcurrent(2)))
					}))
					var calls sync.WaitGroup
					for i := range 560 {
						calls.Go(func() {
							ctx, cancel := context.WithCancel(t.Context())
							defer time.AfterFunc(patience, cancel).Stop()
							client := c.Node(i%coordinators).Server().Client().With(mpreg.Key("hot"), mpreg.Timeout(when(sendsTimeout, patience)))
							if _, err := client.Call(ctx, "f", service); err != nil {
								t.Errorf("call %d: %v", i, err)
							}
						})
						testkit.Pass(time.Second / 56)
					}
					calls.Wait()
				})
			})
		}
	}
}

func TestBurstOnOneKeyFillsAllQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := providers(t, 12, func(int) any {
			return mpreg.Func(func() { testkit.Pass(time.Second / 10) }, mpreg.MaxConcurrent(4))
		})
		for range 3 {
			callAtOnce(t, c.Node(0).Server().Client().With(mpreg.Key("hot")), 192, "f") // of 240 that fit
			testkit.Pass(10 * time.Second)
		}
	})
}
