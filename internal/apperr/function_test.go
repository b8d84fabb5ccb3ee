package apperr_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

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
		got := apperr.FromFunction(t.Context(), tt.err)
		if got.Code != tt.code || got.Message != tt.message || got.Executed != rpcerr.ExecutedYes {
			t.Errorf("got %v, want %v: %s (executed)", got, tt.code, tt.message)
		}
	}
}

func TestNestedErrorsPrintPrefixOnce(t *testing.T) {
	inner := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "down")
	fromFunction := func(err error) error { return apperr.FromFunction(t.Context(), err) }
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
