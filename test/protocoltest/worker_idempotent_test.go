package protocoltest_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestWorkerIdempotency checks that a lost call is retried only if both the worker that lost it
// and the next one declare the function idempotent, regardless of what they declared when
// it was routed.
func TestWorkerIdempotency(t *testing.T) {
	const willing, unwilling = `{"fun":"f","idempotent":true}`, `{"fun":"f"}`
	t.Run("the lost worker does not promise", func(t *testing.T) {
		guarded, routed, open := guard()
		s := nodetest.Serve(t, mpreg.Config{}, guarded)
		a := testkit.RegisterWorker(t, s.URL(), willing)
		result := testkit.Later(func() (mpreg.Value, error) { return nodetest.Connect(t, s.URL()).Call(t.Context(), "f") })
		testkit.Within(t, "the call's way", routed)
		b := testkit.RegisterWorker(t, s.URL(), unwilling)
		a.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
		close(open)
		b.NextCall()
		a.Register(willing)
		testkit.Must(t, b.Close())
		wantMaybeExecuted(t, result, true)
		roundTrip(a, s.Client(), "f") // this is the first call that the worker gets
	})
	t.Run("the next worker does not promise", func(t *testing.T) {
		guarded, routed, open := guard()
		s := nodetest.Serve(t, mpreg.Config{}, guarded)
		a := testkit.RegisterWorker(t, s.URL(), willing)
		result := testkit.Later(func() (mpreg.Value, error) { return nodetest.Connect(t, s.URL()).Call(t.Context(), "f") })
		testkit.Within(t, "the call's way", routed)
		close(open)
		a.NextCall()
		b := testkit.RegisterWorker(t, s.URL(), unwilling)
		testkit.Must(t, a.Close())
		wantMaybeExecuted(t, result, false)
		roundTrip(b, s.Client(), "f")
	})
	t.Run("the lost worker does not promise, at another node", func(t *testing.T) {
		guarded, routed, open := guard()
		nodes := nodetest.Trio(t, func(int, *mpreg.Server) {}, guarded)
		a := testkit.RegisterWorker(t, nodes[1].URL(), willing)
		nodetest.Acquainted(t, nodes[:]...)
		c := nodetest.Connect(t, nodes[0].URL())
		result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
		testkit.Within(t, "the call's way", routed)
		b, other := testkit.RegisterWorker(t, nodes[1].URL(), unwilling), testkit.RegisterWorker(t, nodes[2].URL(), willing)
		a.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
		nodetest.Acquainted(t, nodes[:]...)
		close(open)
		b.NextCall()
		testkit.Must(t, b.Close())
		wantMaybeExecuted(t, result, true)
		roundTrip(other, nodes[2].Client(), "f")
	})
}

// guard returns an interceptor that blocks routed calls of f until open is closed.
func guard() (guard mpreg.Option, routed <-chan testkit.Outcome[struct{}], open chan<- struct{}) {
	reached, gate := make(chan testkit.Outcome[struct{}], 8), make(chan struct{})
	return mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Function == "f" {
				reached <- testkit.Outcome[struct{}]{}
				<-gate
			}
			return next(ctx, inv)
		}
	}), reached, gate
}

// wantMaybeExecuted fails the test unless the call may have run. notIdempotent is true if the worker
// that lost it had not declared the function idempotent.
func wantMaybeExecuted(t *testing.T, result <-chan testkit.Outcome[mpreg.Value], notIdempotent bool) {
	t.Helper()
	e := nodetest.AsError(t, testkit.Within(t, "the result", result).Err)
	_, says := e.Details["idempotent"]
	if e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedMaybe || says != notIdempotent || notIdempotent && e.Details["idempotent"] != false {
		t.Errorf("got %v %v", e, e.Details)
	}
}

// TestWorkerRetries: a tenth of the calls of a node's workers may be tried
// again, wherever the calls come from. A lost call that no other worker can
// take does not count.
func TestWorkerRetries(t *testing.T) {
	const offer, losses = `{"fun":"f","idempotent":true}`, 120 // more than the saved-up retries
	replaced := func(t *testing.T, s *mpreg.Server, c *mpreg.Client, w testkit.Worker) testkit.Worker {
		t.Helper()
		result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), c, "f") })
		w.NextCall()
		other := testkit.RegisterWorker(t, s.URL(), offer)
		testkit.Must(t, w.Close())
		other.Respond(other.NextCall(), `"again"`)
		if got := testkit.Within(t, "the result", result); got.Value != "again" || got.Err != nil {
			t.Fatalf("got %v, want %q", got, "again")
		}
		return other
	}
	t.Run("calls from elsewhere", func(t *testing.T) {
		nodes := nodetest.Trio(t, func(int, *mpreg.Server) {})
		w := testkit.RegisterWorker(t, nodes[1].URL(), offer)
		nodetest.Acquainted(t, nodes[:]...)
		c := nodetest.Connect(t, nodes[0].URL())
		for range losses {
			for range 10 {
				roundTrip(w, c, "f")
			}
			w = replaced(t, nodes[1], c, w)
		}
	})
	t.Run("no other worker", func(t *testing.T) {
		s := nodetest.Serve(t, mpreg.Config{})
		c := nodetest.Connect(t, s.URL())
		for range losses {
			w := testkit.RegisterWorker(t, s.URL(), offer)
			result := testkit.Later(func() (mpreg.Value, error) { return c.Call(t.Context(), "f") })
			w.NextCall()
			testkit.Must(t, w.Close())
			wantMaybeExecuted(t, result, false)
		}
		replaced(t, s, c, testkit.RegisterWorker(t, s.URL(), offer))
	})
}
