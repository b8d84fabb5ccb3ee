package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	idempotentF = `{"fun":"f","idempotent":true}`
	plainF      = `{"fun":"f"}`
)

// wantBlamed fails the test unless err blames a call that has crashed two workers, and no more crash later.
func (f *fragileWorkers) wantBlamed(err error) {
	f.t.Helper()
	testkit.Pass(time.Minute)
	if n := f.crashes.Load(); n != 2 {
		f.t.Errorf("%d workers crashed; the call returned %v", n, err)
	}
	e := nodetest.AsError(f.t, err)
	if e.Code != mpreg.Internal || e.Executed != mpreg.ExecutedMaybe || e.Function != "f" ||
		fmt.Sprint(e.Details["crashed_workers"]) != "2" || !strings.Contains(e.Message, "likely cause") {
		f.t.Errorf("got %v %v", e, e.Details)
	}
}

func TestFatalCallCostsTwoWorkers(t *testing.T) {
	testkit.Slow(t)
	calls := map[string]func(context.Context, *mpreg.Client) error{
		"call": func(ctx context.Context, c *mpreg.Client) error {
			_, err := c.Call(ctx, "f", 100, true)
			return err
		},
		"chain": func(ctx context.Context, c *mpreg.Client) error {
			var r mpreg.Request
			r.Add("f", r.Add("f", 100, false), true)
			_, err := c.Do(ctx, &r)
			return err
		},
	}
	for _, tt := range []struct {
		name, offer string
		options     []mpreg.CallOption
	}{
		{"idempotent function", idempotentF, nil},
		{"idempotent client", plainF, []mpreg.CallOption{mpreg.Idempotent()}},
		{"idempotent client with a timeout", plainF, []mpreg.CallOption{mpreg.Idempotent(), mpreg.Timeout(time.Minute)}},
		{"both", idempotentF, []mpreg.CallOption{mpreg.Idempotent(), mpreg.WaitForRoute()}},
		{"key", idempotentF, []mpreg.CallOption{mpreg.Key("k")}},
		{"early hedge", idempotentF, []mpreg.CallOption{mpreg.Hedge(10 * time.Millisecond), mpreg.Idempotent()}},
		{"late hedge", idempotentF, []mpreg.CallOption{mpreg.Hedge(150 * time.Millisecond)}},
	} {
		for _, perNode := range [][]int{{4}, {0, 4}, {1, 3}, {0, 1, 1, 1, 1}, {0, 3, 3}} {
			for kind, call := range calls {
				t.Run(fmt.Sprint(tt.name, perNode, kind), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						f := newFragileWorkers(t, tt.offer, perNode...)
						f.wantBlamed(call(t.Context(), f.Node(0).Client().With(tt.options...)))
					})
				})
			}
		}
	}
}

func TestFatalCallThroughRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFragileWorkers(t, idempotentF, 1, 0, 3)
		f.Cut(0, 2)
		f.Cut(2, 0)
		testkit.Pass(time.Minute)
		_, err := f.Node(0).Client().Call(t.Context(), "f", 100, true)
		f.wantBlamed(err)
	})
}

// TestCallsBesideFatalOneSucceed has slow calls on every worker when the fatal one arrives, and more after it.
func TestCallsBesideFatalOneSucceed(t *testing.T) {
	for _, tt := range []struct {
		offer         string
		perNode       []int
		before, after int
	}{
		{idempotentF, []int{3}, 9, 3},
		{idempotentF, []int{0, 1, 1, 1}, 6, 3},
		{idempotentF, []int{3}, 300, 0},
		{`{"fun":"f","idempotent":true,"max_concurrent":2}`, []int{4}, 5, 3},
	} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFragileWorkers(t, tt.offer, tt.perNode...)
				client := f.Node(0).Client()
				var calls sync.WaitGroup
				innocent := func(n int) {
					for range n {
						calls.Go(func() {
							if got, err := mpreg.Call[int](t.Context(), client, "f", 1000, false); got != 1000 {
								t.Errorf("an innocent call failed: %v", err)
							}
						})
					}
					testkit.Pass(50 * time.Millisecond)
				}
				innocent(tt.before)
				testkit.Pass(300 * time.Millisecond)
				fatal := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "f", 100, true) })
				testkit.Pass(50 * time.Millisecond)
				innocent(tt.after)
				calls.Wait()
				f.wantBlamed((<-fatal).Err)
			})
		})
	}
}

// wantSpared starts n innocent calls that take ms each, and then a fatal one of another client.
func (f *fragileWorkers) wantSpared(n, ms, fatalMS int, options ...mpreg.CallOption) {
	f.t.Helper()
	client := f.Node(0).Client().With(options...)
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			if got, err := mpreg.Call[int](f.t.Context(), client, "f", ms, false); got != ms {
				f.t.Errorf("an innocent call failed: %v", err)
			}
		})
	}
	testkit.Pass(150 * time.Millisecond)
	_, err := f.Node(0).Client().Call(f.t.Context(), "f", fatalMS, true)
	calls.Wait()
	f.wantBlamed(err)
}

// TestHedgedCallsBesideFatalOneSucceed has each of them on both workers that the fatal call visits.
func TestHedgedCallsBesideFatalOneSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newFragileWorkers(t, idempotentF, 0, 1, 1).wantSpared(6, 600, 100, mpreg.Hedge(10*time.Millisecond))
	})
}

// TestRetriesWaitWhileTheyHaveTime has retries that wait for the 15 s of the fatal one, and then for each other.
func TestRetriesWaitWhileTheyHaveTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFragileWorkers(t, idempotentF, 1)
		for _, after := range []time.Duration{time.Second, 20 * time.Second} {
			time.AfterFunc(after, func() { f.start(0, idempotentF) })
		}
		f.wantSpared(4, 16_000, 15_000, mpreg.Timeout(5*time.Minute))
	})
}

// TestRetriesLeaveTimeToFinish kills one of two workers at various times during calls that all have time for a retry.
func TestRetriesLeaveTimeToFinish(t *testing.T) {
	for _, ran := range []time.Duration{100 * time.Millisecond, 3 * time.Second, 11 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f := newFragileWorkers(t, idempotentF, 0)
			victim := f.start(0, idempotentF)
			f.start(0, idempotentF)
			synctest.Wait() // until both have registered
			client := f.Node(0).Client().With(mpreg.Timeout(ran + 14*time.Second))
			for round := range 2 {
				var calls sync.WaitGroup
				for range 20 {
					calls.Go(func() {
						if _, err := client.Call(t.Context(), "f", 12_000, false); err != nil {
							t.Errorf("after %v: %v", ran, err)
						}
					})
				}
				if testkit.Pass(ran); round == 1 {
					_ = victim.Close()
				}
				calls.Wait()
			}
		})
	}
}

// TestOrderlyExitsAreNoCrashes loses a call twice in that way, and once to a crash.
func TestOrderlyExitsAreNoCrashes(t *testing.T) {
	for name, leave := range map[string]func(testkit.Worker){
		"goodbye": func(w testkit.Worker) {
			w.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
		},
		"close frame": func(w testkit.Worker) {
			testkit.Must(w.T, w.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseGoingAway, "")))
			_, _, _ = w.ReadMessage()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 1)
				start := func() testkit.Worker {
					w := testkit.DialWorker(t, c.Node(0).URL(), websocket.Dialer{NetDialContext: c.Dial})
					w.Register(idempotentF)
					return w
				}
				w := start()
				result := testkit.Later(func() (int, error) { return mpreg.Call[int](t.Context(), c.Client(), "f") })
				for _, end := range []func(testkit.Worker){leave, func(testkit.Worker) {}, leave} {
					w.NextCall()
					next := start()
					end(w)
					_ = w.Close()
					w = next
				}
				w.Respond(w.NextCall(), "7")
				if got := <-result; got.Value != 7 {
					t.Errorf("got %v, want 7", got)
				}
			})
		})
	}
}

// TestOnlyResentRequestInheritsCrash checks that the crash of a failed call is not held against a different or later one.
func TestOnlyResentRequestInheritsCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFragileWorkers(t, plainF, 7)
		client := f.Node(0).Client()
		crash := func(what string, c *mpreg.Client, ms int) {
			if _, err := c.Call(t.Context(), "f", ms, true); !errors.Is(err, mpreg.Unavailable) {
				t.Errorf("%s: got %v, want unavailable", what, err)
			}
		}
		crash("the first call", client, 1)
		crash("other arguments", client, 2)
		crash("another client", f.Node(0).Client(), 2)
		testkit.Pass(2 * time.Second)
		crash("a later call", client, 2)
		limited := client.With(mpreg.Timeout(time.Minute))
		crash("a call with a timeout", limited, 100)
		crash("an equal call with a timeout of its own", limited, 100)
	})
}
