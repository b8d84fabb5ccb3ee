package clustertest_test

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

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// The function "infer" runs on node 1, and completes 20 calls per second.
const (
	inferSlots   = 2
	inferTime    = 100 * time.Millisecond
	inferRate    = 20
	inferTimeout = 5 * inferTime / 2
)

// eachInferCluster runs test for a Go function and for a worker, with callers on its node and on another.
func eachInferCluster(t *testing.T, test func(t *testing.T, entry *mpregtest.Node)) {
	t.Helper()
	for name, provide := range map[string]func(*testing.T, *mpregtest.Cluster){"go": provideInfer, "worker": provideInferByWorker} {
		for entry, path := range []string{"relayed", "direct"} {
			t.Run(name+"/"+path, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := mpregtest.NewCluster(t, 2, mpregtest.Latency(3*time.Millisecond))
					provide(t, c)
					c.WaitConverged()
					test(t, c.Node(entry))
				})
			})
		}
	}
}

func provideInfer(t *testing.T, c *mpregtest.Cluster) {
	t.Helper()
	infer := func(ctx context.Context, _ int) {
		select {
		case <-time.After(inferTime):
		case <-ctx.Done():
		}
	}
	testkit.Must(t, c.Node(1).Server().Register("infer", mpreg.Func(infer, mpreg.MaxConcurrent(inferSlots))))
}

func provideInferByWorker(t *testing.T, c *mpregtest.Cluster) {
	t.Helper()
	w := testkit.DialWorker(t, c.Node(1).URL(), websocket.Dialer{NetDialContext: c.Dial})
	w.Register(fmt.Sprintf(`{"fun":"infer","max_concurrent":%d}`, inferSlots))
	testkit.Must(t, w.SetReadDeadline(time.Time{}))
	writing := make(chan struct{}, 1) // fake time cannot pass while a goroutine waits for a mutex
	var running sync.WaitGroup
	running.Go(func() {
		for {
			var call testkit.WorkerCall
			if w.ReadJSON(&call) != nil {
				return
			}
			if call.Role != "internal-rpc" {
				continue
			}
			running.Go(func() {
				testkit.Pass(inferTime - 6*time.Millisecond) // the rest is latency
				writing <- struct{}{}
				_ = w.WriteJSON(map[string]any{"role": "internal-answer", "u": call.U, "answer": nil})
				<-writing
			})
		}
	})
	t.Cleanup(func() {
		_ = w.Close()
		running.Wait()
	})
}

// atRandom returns the intervals of calls that arrive independently, at the given rate per second.
func atRandom(rate float64) func() time.Duration {
	random := rand.New(rand.NewPCG(1, 1))
	return func() time.Duration { return time.Duration(random.ExpFloat64() / rate * float64(time.Second)) }
}

func occasionally() time.Duration { return 437 * time.Millisecond }

// callInfer makes n calls, and returns how many succeeded.
func callInfer(t *testing.T, c *mpreg.Client, n int, interval func() time.Duration) int {
	t.Helper()
	var calls sync.WaitGroup
	var succeeded atomic.Int64
	for range n {
		testkit.Pass(interval())
		calls.Go(func() {
			if _, err := c.With(mpreg.Timeout(inferTimeout)).Call(t.Context(), "infer", 0); err == nil {
				succeeded.Add(1)
			}
		})
	}
	calls.Wait()
	return int(succeeded.Load())
}

func TestOverloadedFunction(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		const seconds = 5
		heavy, light := entry.Client(), entry.Client()
		bulk := testkit.Later(func() (int, error) { return callInfer(t, heavy, 4*inferRate*seconds, atRandom(4*inferRate)), nil })
		served := callInfer(t, light, 2*seconds, occasionally)
		if served != 2*seconds {
			t.Errorf("%d of the light caller's %d calls succeeded", served, 2*seconds)
		}
		if served += (<-bulk).Value; served < inferRate*seconds*85/100 {
			t.Errorf("%d calls succeeded, of a possible %d", served, inferRate*seconds)
		}
	})
}

func mapInfer(t *testing.T, c *mpreg.Client, n int) error {
	t.Helper()
	r := mpreg.NewRequest()
	r.Add("infer", r.Add("echo", make([]int, n)).Each())
	_, err := c.Do(t.Context(), r)
	return err
}

// repeatInfer is mapInfer with separate commands.
func repeatInfer(t *testing.T, c *mpreg.Client, n int) error {
	t.Helper()
	r := mpreg.NewRequest()
	for i := range n {
		r.Add("infer", i)
	}
	_, err := c.Do(t.Context(), r)
	return err
}

func TestOverlappingFanOutsFinishInTurn(t *testing.T) {
	for name, fanOut := range map[string]func(*testing.T, *mpreg.Client, int) error{"map": mapInfer, "commands": repeatInfer} {
		t.Run(name, func(t *testing.T) {
			eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
				const seconds, calls, overload = 8, 10, 3
				const possible = seconds * inferRate / calls
				c := entry.Client().With(mpreg.Timeout(2 * time.Second))
				var all sync.WaitGroup
				var succeeded atomic.Int64
				for range overload * possible {
					testkit.Pass(seconds * time.Second / (overload * possible))
					all.Go(func() {
						if fanOut(t, c, calls) == nil {
							succeeded.Add(1)
						}
					})
				}
				all.Wait()
				if n := succeeded.Load(); n < possible*85/100 {
					t.Errorf("%d fan-outs succeeded, of a possible %d", n, possible)
				}
			})
		})
	}
}

func TestLongFanOutLeavesRoomForShortOnes(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		bulk := entry.Client()
		long := testkit.Later(func() (any, error) { return nil, mapInfer(t, bulk, 8*inferRate) })
		testkit.Pass(4 * time.Second)
		for _, c := range []*mpreg.Client{entry.Client(), bulk} {
			testkit.Must(t, mapInfer(t, c.With(mpreg.Timeout(3*time.Second/2)), 4))
		}
		testkit.Must(t, (<-long).Err)
	})
}

// Other calls hold all slots, and no call of a fan-out ends that could pass on its turn.
func TestFanOutWaitsForOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, busy = 16, 5 * time.Second
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			infer := func(extra time.Duration) { testkit.Pass(inferTime + extra) }
			return s.Register("infer", mpreg.Func(infer, mpreg.MaxConcurrent(slots), mpreg.MaxQueued(-1)))
		})).Client()
		var others sync.WaitGroup
		defer others.Wait()
		for range slots {
			others.Go(func() { _, _ = c.Call(t.Context(), "infer", busy) })
		}
		testkit.Pass(inferTime)
		start := time.Now()
		if err := mapInfer(t, c.With(mpreg.Timeout(time.Second)), 3); !errors.Is(err, mpreg.ResourceExhausted) {
			t.Errorf("with a short deadline: %v", err)
		}
		testkit.Must(t, mapInfer(t, c, 20*slots))
		if took := time.Since(start); took > busy+30*inferTime {
			t.Errorf("the fan-out did not use the freed slots: it took %v", took)
		}
	})
}

func TestFanOutLeavesRoomForCallsOfItsClient(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		c := entry.Client()
		fanOut := testkit.Later(func() (any, error) { return nil, mapInfer(t, c, 4*inferRate) })
		if served := callInfer(t, c, 8, occasionally); served != 8 {
			t.Errorf("%d of 8 calls succeeded", served)
		}
		testkit.Must(t, (<-fanOut).Err)
	})
}

// There are more fan-outs than the function has slots and places in its queue.
func TestConcurrentFanOutsAllSucceed(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		const fanOuts, calls = 15, 4
		clients := []*mpreg.Client{entry.Client(), entry.Client()}
		start := time.Now()
		var all sync.WaitGroup
		for i := range fanOuts {
			all.Go(func() {
				if err := mapInfer(t, clients[i%len(clients)], calls); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		if took, work := time.Since(start), fanOuts*calls*time.Second/inferRate; took > 3*work/2 {
			t.Errorf("%v of work took %v", work, took)
		}
	})
}

func TestConcurrentCallAllsSucceed(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		client := entry.Client()
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				for _, err := range client.CallAll(t.Context(), "infer", 0) {
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
	})
}

func TestTimeoutOfCallAllCoversRetries(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		client := entry.Client().With(mpreg.Timeout(10 * inferTime))
		start := time.Now()
		var all sync.WaitGroup
		for range 60 {
			all.Go(func() {
				for _, err := range client.CallAll(t.Context(), "infer", 0) {
					if took := time.Since(start); took > 11*inferTime {
						t.Errorf("got %v after %v", err, took)
					}
				}
			})
		}
		all.Wait()
	})
}

func TestNestedFanOutsAllSucceed(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		testkit.Must(t, entry.Server().Register("outer", func(ctx context.Context) error { return mapInfer(t, mpreg.FromContext(ctx), 30) }))
		client := entry.Client()
		var all sync.WaitGroup
		for range 5 {
			all.Go(func() {
				if _, err := client.Call(t.Context(), "outer"); err != nil {
					t.Error(err)
				}
			})
			testkit.Pass(inferTime / 2)
		}
		all.Wait()
	})
}

func TestLargeFanOutDoesNotStarveBehindSmallerOnes(t *testing.T) {
	eachInferCluster(t, func(t *testing.T, entry *mpregtest.Node) {
		client := entry.Client()
		end := time.Now().Add(40 * time.Second)
		var finished atomic.Bool
		var small sync.WaitGroup
		for range 5 {
			small.Go(func() {
				for !finished.Load() && time.Now().Before(end) {
					if err := mapInfer(t, client, 10); err != nil {
						t.Error(err)
					}
				}
			})
		}
		testkit.Pass(time.Second)
		if err := mapInfer(t, client, 40); err != nil || !time.Now().Before(end) {
			t.Errorf("got %v, %v before the others stopped", err, time.Until(end))
		}
		finished.Store(true)
		small.Wait()
	})
}
