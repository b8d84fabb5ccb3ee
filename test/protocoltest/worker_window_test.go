package protocoltest_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestWorkerWithFixedWindow: a worker without adaptive_window never has more than 16 items of credit, and no limit in bytes.
func TestWorkerWithFixedWindow(t *testing.T) {
	for _, size := range []int{1, 100_000} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newQuietCluster(t, 1, mpregtest.Latency(farAway/2))
			var p producer
			p.serve(t, joinWorker(t, cluster.Dial, false))
			c := consume(t, cluster.Node(0).Server().Client(), endless, size)
			for _, items := range []int{1, 2 * fixedWorkerWindow} {
				c.read(items, 0)
				// Consumed items are acknowledged at the latest when they are a quarter of the window.
				if ahead := c.pause(&p); ahead > fixedWorkerWindow || ahead < fixedWorkerWindow*3/4 {
					t.Errorf("after %d items of %d bytes, the worker is %d ahead", c.count, size, ahead)
				}
			}
		})
	}
}

// TestWorkerWindowIsInherited: a worker's next stream starts with the window of one that has just completed.
func TestWorkerWindowIsInherited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 2000
		cluster := newQuietCluster(t, 1, mpregtest.Latency(farAway/2))
		var p producer
		p.serve(t, joinWorker(t, cluster.Dial, true))
		firstWindowOfNextStream := func() int64 {
			consume(t, cluster.Node(0).Server().Client(), count, 1).readToEnd(count)
			return p.first.Load()
		}
		if got := firstWindowOfNextStream(); got != firstWindow {
			t.Errorf("the first stream started with %d items", got)
		}
		if acks := p.acks.Load(); acks > count/16 {
			t.Errorf("%d acks for %d items", acks, count)
		}
		if got := firstWindowOfNextStream(); got <= firstWindow {
			t.Errorf("the second stream started with %d items", got)
		}
		testkit.Pass(time.Minute)
		if got := firstWindowOfNextStream(); got != firstWindow {
			t.Errorf("a much later stream started with %d items", got)
		}
	})
}

func withMemoryLimit(limit int64) mpregtest.Option {
	return mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = limit })
}

// TestWorkerWindowNeedsSpareMemory: a window grows only within a quarter of MaxInFlightBytes.
func TestWorkerWindowNeedsSpareMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, itemOverhead = 256 << 10, 64
		cluster := newQuietCluster(t, 1, mpregtest.Latency(farAway/2), withMemoryLimit(limit))
		var p producer
		p.serve(t, joinWorker(t, cluster.Dial, true))
		c := consume(t, cluster.Node(0).Server().Client(), endless, 1)
		c.read(4000, 0)
		if ahead := c.pause(&p); ahead > firstWindow+limit/4/itemOverhead {
			t.Errorf("the worker is %d items ahead", ahead)
		}
	})
}

// TestWorkerItemsAreCharged: the items that wait for a reader count against MaxInFlightBytes until the stream ends.
func TestWorkerItemsAreCharged(t *testing.T) {
	for _, adaptive := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const count, size = 10, 100_000
			cluster := newQuietCluster(t, 1, withMemoryLimit(count*size/2))
			node := cluster.Node(0).Server()
			node.MustRegister("wait", func(ctx context.Context) { <-ctx.Done() })
			testkit.Later(func() (mpreg.Value, error) { return node.Client().Call(t.Context(), "wait") }) // an idle node accepts any request
			var p producer
			p.serve(t, joinWorker(t, cluster.Dial, adaptive))
			c := consume(t, node.Client(), count, size)
			c.read(1, 0)
			c.pause(&p)
			other := cluster.Client()
			large := strings.Repeat("x", 4*size)
			_, err := other.Call(t.Context(), "echo", large)
			if e := nodetest.AsError(t, err); e.Code != mpreg.ResourceExhausted {
				t.Errorf("beside a paused stream: got %v", e)
			}
			c.readToEnd(count - 1)
			_, err = other.Call(t.Context(), "echo", large)
			testkit.Must(t, err)
		})
	}
}

// pausedStream starts a stream of f, and reads nothing after the first item until its result is asked for.
func pausedStream(ctx context.Context, c *mpreg.Client) (result func() testkit.Outcome[int]) {
	resume := make(chan struct{})
	outcome := testkit.Later(func() (items int, _ error) {
		for _, err := range mpreg.Stream[string](ctx, c, "f") {
			if err != nil {
				return items, err
			}
			items++
			select {
			case <-resume:
			case <-ctx.Done():
			}
		}
		return items, nil
	})
	return func() testkit.Outcome[int] {
		close(resume)
		return <-outcome
	}
}

// spendCredit sends items of size bytes until the call has no credit left and the node grants no more. It returns their number.
func spendCredit(w testkit.Worker, call testkit.WorkerCall, size int) (sent int) {
	w.T.Helper()
	var m nodeMessage
	testkit.Must(w.T, json.Unmarshal([]byte(call.Text), &m))
	credit := newCredit(m)
	for credit.allows() {
		for ; credit.allows(); sent++ {
			w.Send(credit.spend(numbered(0, size)))
		}
		synctest.Wait()
		w.Notify(`{"what":"STATUS"}`)
		for text := w.Next(); !strings.Contains(text, "STATUS"); text = w.Next() {
			var ack nodeMessage
			testkit.Must(w.T, json.Unmarshal([]byte(text), &ack))
			credit.add(ack)
		}
	}
	return sent
}

// TestWorkerCredit: a worker may use all of its credit, and needs none for the final message. An item beyond the
// credit fails that call only, and a paused stream delays no other call.
func TestWorkerCredit(t *testing.T) {
	for name, test := range map[string]struct {
		adaptive  bool
		announced string
		size      int
	}{
		"fixed":          {false, `"window":16,"headers"`, 1},
		"adaptive items": {true, `"window":64,"window_bytes":1048576,`, 1},
		"adaptive bytes": {true, `"window":64,"window_bytes":1048576,`, firstWindowBytes/4 - 10}, // a quarter only with its envelope
		"large items":    {true, `"window":64,"window_bytes":1048576,`, 2 * firstWindowBytes},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newQuietCluster(t, 1)
				client := cluster.Node(0).Server().Client()
				w := joinWorker(t, cluster.Dial, test.adaptive)
				send := func(excess int) (fit int, result func() testkit.Outcome[int]) {
					result = pausedStream(t.Context(), client)
					call := w.NextCall()
					if !strings.Contains(call.Text, test.announced) {
						t.Errorf("want %s in %s", test.announced, call.Text)
					}
					fit = spendCredit(w, call, test.size)
					for range excess {
						w.SendItem(call, `"x"`)
					}
					w.EndStream(call, fit+excess)
					return fit, result
				}
				sent, within := send(0)
				fit, beyond := send(1)
				roundTrip(w, client, "f")

				got := beyond()
				e := nodetest.AsError(t, got.Err)
				if got.Value != fit || e.Code != mpreg.Internal || !strings.Contains(e.Message, "flow control window") {
					t.Errorf("beyond a credit of %d items: got %d and %v", fit, got.Value, e)
				}
				if got := within(); got.Value != sent || got.Err != nil {
					t.Errorf("within a credit of %d items: got %d and %v", sent, got.Value, got.Err)
				}
			})
		})
	}
}

// TestCanceledStreamThatHasEnded: a canceled stream frees its slot if the worker's final message is already queued.
func TestCanceledStreamThatHasEnded(t *testing.T) {
	for _, withoutCredit := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cluster := newQuietCluster(t, 1)
			client := cluster.Node(0).Server().Client()
			w := joinWorker(t, cluster.Dial, false)
			w.Exchange(`{"what":"HELLO","answers_canceled":true,"offers":[{"fun":"f","max_concurrent":1}]}`,
				`{"role":"server-response","u":"h","r":"ADDED","error":null}`)
			ctx, cancel := context.WithCancel(t.Context())
			result := pausedStream(ctx, client)
			call := w.NextCall()
			items := 3
			if withoutCredit {
				items = spendCredit(w, call, 1)
			} else {
				for range items {
					w.SendItem(call, `"x"`)
				}
			}
			w.EndStream(call, items)
			synctest.Wait()
			cancel()
			if e := nodetest.AsError(t, result().Err); e.Code != mpreg.Canceled {
				t.Errorf("got %v, want canceled", e)
			}
			bytesBefore(w.Socket, `"role":"cancel"`) // skips acks
			roundTrip(w, client, "f")
		})
	}
}
