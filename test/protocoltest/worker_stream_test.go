package protocoltest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// reader reads a stream in another goroutine. It asks for an item when the test reads one.
func reader(t *testing.T, c *mpreg.Client) (items <-chan testkit.Outcome[int]) {
	t.Helper()
	out := make(chan testkit.Outcome[int])
	go func() {
		defer close(out)
		for n, err := range mpreg.Stream[int](t.Context(), c, "f") {
			select {
			case out <- testkit.Outcome[int]{Value: n, Err: err}:
			case <-t.Context().Done():
				return
			}
		}
	}()
	return out
}

// TestWorkerStream: the caller gets the items of a worker while its function runs, in this process and over a
// link. An empty stream has no item, and a function that returns one result is a stream of it.
func TestWorkerStream(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	for name, c := range map[string]*mpreg.Client{"here": s.Client(), "over a link": nodetest.Connect(t, s.URL())} {
		t.Run(name, func(t *testing.T) {
			items := reader(t, c)
			j := w.NextCall()
			if !strings.Contains(j.Text, `"stream":true,"window":16`) {
				t.Errorf("the worker does not know that the caller takes items: %s", j.Text)
			}
			for n := range 40 {
				w.SendItem(j, fmt.Sprint(n))
				if got := testkit.Within(t, "an item", items); got.Value != n || got.Err != nil {
					t.Fatalf("got %v, want %d", got, n)
				}
				if got, want := w.Next(), fmt.Sprintf(`{"role":"ack","u":%q,"n":1}`, j.U); got != want {
					t.Fatalf("got %s, want %s", got, want)
				}
			}
			w.EndStream(j, 40)
			ended(t, items)

			items = reader(t, c)
			w.EndStream(w.NextCall(), 0)
			ended(t, items)

			items = reader(t, c)
			w.Respond(w.NextCall(), "7")
			if got := testkit.Within(t, "the result", items); got.Value != 7 || got.Err != nil {
				t.Errorf("got %v, want 7", got)
			}
			ended(t, items)
		})
	}
}

func ended(t *testing.T, items <-chan testkit.Outcome[int]) {
	t.Helper()
	if got, more := <-items; more {
		t.Errorf("after the last item came %v", got)
	}
}

// TestWorkerStreamFails: a stream that is not whole ends with an error.
func TestWorkerStreamFails(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(w testkit.Worker, j testkit.WorkerCall)
		code mpreg.Code
		says string
	}{
		"an error": {func(w testkit.Worker, j testkit.WorkerCall) {
			w.RespondError(j, `{"code":2001,"message":"out of paper"}`)
		}, 2001, "out of paper"},
		"a missing item": {func(w testkit.Worker, j testkit.WorkerCall) { w.EndStream(j, 2) }, mpreg.Internal, "reported 2 items, received 1"},
		"a lost worker":  {func(w testkit.Worker, _ testkit.WorkerCall) { _ = w.Close() }, mpreg.Unavailable, "worker disconnected"},
		"a flood": {func(w testkit.Worker, j testkit.WorkerCall) {
			for range 100 {
				w.SendItem(j, "2")
			}
		}, mpreg.Internal, "flow control window of 16 items"},
		"no item": {func(w testkit.Worker, j testkit.WorkerCall) {
			w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,"item":}`, j.U))
			for text := ""; !strings.Contains(text, `"cancel"`); { // so that the worker does not wait to send more
				text = w.Next()
			}
		}, mpreg.Internal, "malformed"},
	} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{})
			w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","idempotent":true}`)
			testkit.RegisterWorker(t, s.URL(), `{"fun":"f","idempotent":true}`) // which must not get the call: the caller has an item
			items := reader(t, s.Client())
			j := w.NextCall()
			w.SendItem(j, "1")
			if got := testkit.Within(t, "an item", items); got.Value != 1 || got.Err != nil {
				t.Fatalf("got %v, want 1", got)
			}
			test.end(w, j)
			for got := range items {
				if got.Err == nil {
					continue
				}
				if e := nodetest.AsError(t, got.Err); e.Code != test.code || !strings.Contains(e.Message, test.says) || e.Executed == mpreg.ExecutedNo {
					t.Errorf("got %v", e)
				}
				return
			}
			t.Error("there was no error")
		})
	}
}

// TestWorkerStreamAbandoned: if the caller takes no more items, the worker is told.
func TestWorkerStreamAbandoned(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	left := testkit.Later(func() (int, error) {
		for n, err := range mpreg.Stream[int](t.Context(), nodetest.Connect(t, s.URL()), "f") {
			return n, err
		}
		return 0, errors.New("there was no item")
	})
	j := w.NextCall()
	w.SendItem(j, "5")
	if got := testkit.Within(t, "an item", left); got.Value != 5 || got.Err != nil {
		t.Fatalf("got %v, want 5", got)
	}
	var heard []string
	for len(heard) == 0 || !strings.Contains(heard[len(heard)-1], "cancel") {
		heard = append(heard, w.Next())
	}
	want := []string{fmt.Sprintf(`{"role":"ack","u":%q,"n":1}`, j.U), fmt.Sprintf(`{"role":"cancel","u":%q}`, j.U)}
	if diff := cmp.Diff(want[len(want)-len(heard):], heard); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestWorkerStreamFollowsItsKey moves keys between the workers of one node, which still owns them all.
func TestWorkerStreamFollowsItsKey(t *testing.T) {
	testkit.Slow(t)
	const keys = 32
	s := nodetest.Serve(t, mpreg.Config{DrainTimeout: time.Second})
	first := testkit.RegisterWorker(t, s.URL(), `{"fun":"f","sharded":true}`)
	ends := make(chan error, keys)
	for key := range keys {
		items := reader(t, s.Client().With(mpreg.Key(key)))
		go func() { ends <- (<-items).Err }()
		first.NextCall()
	}
	testkit.RegisterWorker(t, s.URL(), `{"fun":"f","sharded":true}`)
	e := nodetest.AsError(t, testkit.Within(t, "the end of a stream", ends))
	if e.Code != mpreg.Unavailable || e.Details["moved"] != true {
		t.Errorf("got %v, want Unavailable with the detail moved", e)
	}
	if got := first.Next(); !strings.Contains(got, `"role":"cancel"`) {
		t.Errorf("the former owner got %s, want a cancellation", got)
	}
}
