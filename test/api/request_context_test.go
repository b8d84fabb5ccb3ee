package mpreg_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestDerivedContextsHaveNoGoroutines: what a function derives from its context costs no goroutine.
func TestDerivedContextsHaveNoGoroutines(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	const derived = 1000
	testkit.Must(t, s.Register("f", func(ctx context.Context) int {
		before := runtime.NumGoroutine()
		for range derived {
			_, cancel := context.WithCancel(ctx)
			defer cancel()
		}
		return runtime.NumGoroutine() - before
	}))
	if n, err := mpreg.Call[int](t.Context(), nodetest.Connect(t, s.URL()), "f"); n > derived/10 || err != nil {
		t.Errorf("%d contexts took %d goroutines, %v", derived, n, err)
	}
}

// TestCausesOfContexts: the context of a function, and those that it derives, tell why they have
// ended, as contexts of the standard library do. One without the end of the call does not end with
// it, nor for its reason.
func TestCausesOfContexts(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	type seen struct{ before, cause, derived, detached, call error }
	begun, ended := make(chan struct{}), make(chan seen, 1)
	testkit.Must(t, s.Register("f", func(ctx context.Context) {
		var got seen
		got.before = context.Cause(ctx)
		derived, cancel := context.WithCancel(ctx)
		defer cancel()
		detached := context.WithoutCancel(ctx)
		close(begun)
		<-derived.Done()
		got.cause, got.derived, got.detached = context.Cause(ctx), context.Cause(derived), context.Cause(detached)
		spent, cancel := context.WithDeadline(detached, time.Now())
		defer cancel()
		_, got.call = mpreg.FromContext(ctx).Call(spent, "echo", 1)
		ended <- got
	}))
	client := mpreg.NewClient(s.URL())
	call := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "f") })
	<-begun
	testkit.Must(t, client.Close())
	<-call
	got := <-ended
	if got.before != nil || got.detached != nil {
		t.Errorf("causes of contexts that have not ended: %v, %v", got.before, got.detached)
	}
	if got.cause == nil || !strings.Contains(got.cause.Error(), "caller disconnected") || !errors.Is(got.derived, got.cause) {
		t.Errorf("the cause is %v, and that of a derived context %v", got.cause, got.derived)
	}
	if !errors.Is(got.call, mpreg.DeadlineExceeded) {
		t.Errorf("a call with a deadline of its own: %v", got.call)
	}
}

// TestCauseIsStable: the cause of a context that has ended does not change when its link ends later.
func TestCauseIsStable(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	kept := make(chan context.Context, 1)
	testkit.Must(t, s.Register("keep", func(ctx context.Context) { kept <- ctx }))
	stop := nodetest.Run(t, s)
	_, err := nodetest.Connect(t, s.URL()).Call(t.Context(), "keep")
	testkit.Must(t, err)
	ctx := <-kept
	<-ctx.Done()
	before := context.Cause(ctx).Error()
	testkit.Must(t, stop())
	if after := context.Cause(ctx).Error(); after != before {
		t.Errorf("the cause was %q, and is %q", before, after)
	}
}
