package rpcerr_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestWireRoundTrip(t *testing.T) {
	want := rpcerr.LimitError("in_flight", 3, rpcerr.ExecutedNo, "full").At("c", "f", "n").WithHop(2)
	if diff := cmp.Diff(want, rpcerr.From(want.ToWire())); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRetryClasses(t *testing.T) {
	for _, tt := range []struct {
		err             error
		retryable, lost bool
	}{
		{rpcerr.ErrNotServing, true, false},
		{rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "x"), true, false},
		{rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedYes, "x"), false, false},
		{rpcerr.InFlightError("in_flight", 1, "requests"), true, false},
		{rpcerr.LimitError("message_bytes", 1, rpcerr.ExecutedNo, "x"), false, false},
		{rpcerr.LinkLostError(errors.New("reset")), false, true},
		{rpcerr.LinkLostError(&link.CloseError{Code: link.StatusGoingAway, Reason: "drained"}), true, false},
		{errors.New("x"), false, false},
	} {
		if retryable, lost := rpcerr.Retryable(tt.err), rpcerr.IsLost(tt.err); retryable != tt.retryable || lost != tt.lost {
			t.Errorf("%v: retryable %t, lost %t; want %t, %t", tt.err, retryable, lost, tt.retryable, tt.lost)
		}
	}
}

func TestFromContextIgnoresApplicationCause(t *testing.T) {
	e := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "x")
	for cause, want := range map[error]rpcerr.Code{e.AsCause(): rpcerr.Unavailable, e: rpcerr.Canceled} {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(cause)
		if got := rpcerr.FromContext(ctx, rpcerr.ExecutedYes); got.Code != want || got.Executed != rpcerr.ExecutedYes {
			t.Errorf("%T: got %v, want %v, executed", cause, got, want)
		}
	}
}

type panickingError struct{}

func (panickingError) Error() string { panic("broken") }

func TestFromFunction(t *testing.T) {
	for _, tt := range []struct {
		err     error
		code    rpcerr.Code
		message string
	}{
		{errors.New("x"), rpcerr.Failed, "x"},
		{context.Canceled, rpcerr.Failed, "context canceled"}, // not the call's own context
		{rpcerr.NotFound, rpcerr.NotFound, "no error message"},
		{fmt.Errorf("x: %w", rpcerr.NotFound), rpcerr.NotFound, "x: not_found"},
		{rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "x").At("", "f", "n"), rpcerr.NotFound, `calling "f" on node "n": x`},
		{rpcerr.New(2000, rpcerr.ExecutedNo, "x").At("", "f", "n"), 2000, "x"},
		{(*rpcerr.Error)(nil), rpcerr.Failed, "function returned a nil *rpcerr.Error as its error"},
		{panickingError{}, rpcerr.Internal, "function panicked; see the node's log for the stack trace"},
	} {
		got := rpcerr.FromFunction(t.Context(), tt.err)
		if got.Code != tt.code || got.Message != tt.message || got.Executed != rpcerr.ExecutedYes {
			t.Errorf("got %v, want %v: %s (executed)", got, tt.code, tt.message)
		}
	}
}

func TestNestedErrorsPrintPrefixOnce(t *testing.T) {
	inner := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "down")
	fromFunction := func(err error) error { return rpcerr.FromFunction(t.Context(), err) }
	for _, tt := range []struct {
		err  error
		want string
	}{
		{rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "a: %w", inner), "mpreg: unavailable: a: down"},
		{rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "a: %w", inner), "mpreg: internal: a: unavailable: down"},
		{rpcerr.From(rpcerr.ErrClosed), "mpreg: internal: client is closed"},
		{fromFunction(fmt.Errorf("a: %w", fromFunction(fmt.Errorf("b: %w", inner)))), "mpreg: unavailable: a: b: down (executed) (executed)"},
		{fromFunction(fmt.Errorf("%w: no such user", rpcerr.NotFound)), "mpreg: not_found: no such user (executed)"},
		{fromFunction(errors.Join(inner, inner)), "mpreg: unavailable: down\ndown (executed)"},
		{fromFunction(errors.New("a: " + inner.Error())), "mpreg: failed: a: unavailable: down (executed)"},
		{fromFunction(errors.New("exec /bin/mpreg: not found")), "mpreg: failed: exec /bin/mpreg: not found (executed)"},
	} {
		if got := tt.err.Error(); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

func TestFromWorkerDropsClaims(t *testing.T) {
	got := rpcerr.FromWorker(&wire.Error{Code: 7, Message: "x", Details: map[string]any{"executed": "no", "node": "n", "k": "v"}})
	want := &rpcerr.Error{Code: rpcerr.Failed, Message: "x", Executed: rpcerr.ExecutedYes, Details: map[string]any{"k": "v"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
