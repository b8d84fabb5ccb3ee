package protocoltest_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// callQueue starts calls in order, each once the previous one is running or queued.
type callQueue struct {
	t *testing.T
	s *mpreg.Server
}

func (l callQueue) queued() int64 { return nodetest.Status(l.t, l.s).Queued }

func (l callQueue) call(ctx context.Context, fn string) <-chan testkit.Outcome[string] {
	l.t.Helper()
	before := l.queued()
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](ctx, l.s.Client(), fn) })
	testkit.Eventually(l.t, "the call waits", func() bool { return l.queued() > before })
	return result
}

func (l callQueue) rejected(fn, limit string, most int64) {
	l.t.Helper()
	_, err := l.s.Client().Call(l.t.Context(), fn)
	e := nodetest.AsError(l.t, err)
	if e.Code != mpreg.ResourceExhausted || e.Executed != mpreg.ExecutedNo || e.Details["limit"] != limit || e.Details["max"] != most {
		l.t.Errorf("got %v %v", e, e.Details)
	}
}

// TestWorkerQueue: calls beyond max_concurrent wait for their turn, in order. One more than may wait is
// refused, and so is one beyond the bound of the connection; they surely did not start. One that is canceled
// gives its place up.
func TestWorkerQueue(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{MaxInFlightPerLink: 2})
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"one","max_concurrent":1},{"fun":"f"}`)
	l := callQueue{t, s}
	first := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "one") })
	running := w.NextCall()
	var waiting []<-chan testkit.Outcome[string]
	for range 3 {
		waiting = append(waiting, l.call(t.Context(), "one"))
	}
	ctx, cancel := context.WithCancel(t.Context())
	canceled := l.call(ctx, "one")
	l.rejected("one", "max_concurrent", 1)
	cancel()
	if e := nodetest.AsError(t, testkit.Within(t, "the canceled call", canceled).Err); e.Code != mpreg.Canceled {
		t.Errorf("canceled: %v", e)
	}
	other := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	busy := w.NextCall()
	l.rejected("f", "in_flight_per_link", 2)
	for i, result := range append([]<-chan testkit.Outcome[string]{first}, waiting...) {
		w.Respond(running, fmt.Sprintf(`"%d"`, i))
		if got := testkit.Within(t, "the result", result); got.Value != fmt.Sprint(i) || got.Err != nil {
			t.Errorf("call %d: %v", i, got)
		}
		if i < len(waiting) {
			running = w.NextCall()
		}
	}
	w.Respond(busy, `"well"`)
	testkit.Must(t, testkit.Within(t, "the other result", other).Err)
}

// TestWorkerQueueMoves: a call that waits goes to whichever worker has room first: a new one, or one that
// takes more than before. If the last worker leaves, the call ends.
func TestWorkerQueueMoves(t *testing.T) {
	const one, two = `{"fun":"f","max_concurrent":1}`, `{"fun":"f","max_concurrent":2}`
	s := nodetest.Serve(t, mpreg.Config{})
	w, l := testkit.RegisterWorker(t, s.URL(), one), callQueue{t, s}
	testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	w.NextCall()
	for _, more := range []struct {
		name  string
		to    testkit.Worker
		offer string
	}{{"a new worker", testkit.DialWorker(t, s.URL(), websocket.Dialer{}), one}, {"more room", w, two}} {
		result, to := l.call(t.Context(), "f"), more.to
		to.Notify(`{"what":"HELLO","offers":[` + more.offer + `]}`)
		text := to.Next() + to.Next() // the answer to the notice, and the call, whichever comes first
		if n := l.queued(); n != 0 {
			t.Errorf("%s: %d calls still wait, after %s", more.name, n, text)
		}
		testkit.Must(t, to.Close())
		if e := nodetest.AsError(t, testkit.Within(t, "the end", result).Err); e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe {
			t.Errorf("%s: got %v, want unavailable and executed maybe", more.name, e)
		}
	}
	last := testkit.RegisterWorker(t, s.URL(), one)
	testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
	last.NextCall()
	result := l.call(t.Context(), "f")
	testkit.Must(t, last.Close())
	if e := nodetest.AsError(t, testkit.Within(t, "the end", result).Err); e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo {
		t.Errorf("without a worker: %v", e)
	}
}

// TestWorkerDeclinesCall: a worker that is busy or about to leave says so, and another one gets the call. If
// there is none, the caller learns that the call did not run. An error that the function passes on does not
// say that, whatever its details are.
func TestWorkerDeclinesCall(t *testing.T) {
	for name, test := range map[string]struct {
		failure string
		code    mpreg.Code
		again   bool
	}{
		"busy":         {`"executed":"no","error":{"code":1011,"message":"the GPU is taken"}`, mpreg.ResourceExhausted, true},
		"leaving":      {`"executed":"no","error":{"code":1012,"message":"about to leave"}`, mpreg.Unavailable, true},
		"an argument":  {`"executed":"no","error":{"code":1006,"message":"too long"}`, mpreg.InvalidArgument, false},
		"passed on":    {`"error":{"code":1012,"message":"no route","details":{"executed":"no"}}`, mpreg.Unavailable, false},
		"another word": {`"executed":"maybe","error":{"code":1012,"message":"no route"}`, mpreg.Unavailable, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, mpreg.Config{})
			w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
			refuse := func(w testkit.Worker) {
				w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,%s}`, w.NextCall().U, test.failure))
			}
			call := func() <-chan testkit.Outcome[string] {
				return testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "f") })
			}
			alone := call()
			refuse(w)
			want := mpreg.ExecutedYes
			if test.again || test.code == mpreg.InvalidArgument {
				want = mpreg.ExecutedNo
			}
			if e := nodetest.AsError(t, testkit.Within(t, "the refusal", alone).Err); e.Code != test.code || e.Executed != want {
				t.Errorf("alone: got %v", e)
			}
			if !test.again {
				return
			}
			result := call()
			j := w.NextCall()
			other := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
			w.Send(fmt.Sprintf(`{"role":"internal-answer","u":%q,%s}`, j.U, test.failure))
			other.Respond(other.NextCall(), `"well"`)
			if got := testkit.Within(t, "the result", result); got.Value != "well" || got.Err != nil {
				t.Errorf("got %v, want %q", got, "well")
			}
		})
	}
}
