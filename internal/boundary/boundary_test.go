package boundary_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/mpreg/mpreg/internal/boundary"
)

type (
	key         string
	crossingKey struct{ boundary.Crossing }
)

func TestClosed(t *testing.T) {
	caller, cancel := context.WithCancelCause(t.Context())
	caller = context.WithValue(caller, key("tenant"), "acme")
	caller = context.WithValue(caller, key("logger"), "the caller's")
	caller = context.WithValue(caller, crossingKey{}, "trace")
	ctx := boundary.Closed(caller, context.WithValue(t.Context(), key("logger"), "the node's"))
	for k, want := range map[any]any{key("tenant"): nil, key("logger"): "the node's", crossingKey{}: "trace"} {
		if got := ctx.Value(k); got != want {
			t.Errorf("%v: got %v, want %v", k, got, want)
		}
	}
	cancel(io.EOF)
	if got := context.Cause(ctx); !errors.Is(got, io.EOF) {
		t.Errorf("the cause is %v, want %v", got, io.EOF)
	}
}

func TestCloseKeepsLaterValues(t *testing.T) {
	ctx := boundary.Open(context.WithValue(t.Context(), key("caller"), 1))
	ctx = context.WithValue(ctx, key("hook"), 2)
	if got := ctx.Value(key("caller")); got != 1 {
		t.Errorf("an open boundary shows %v, want 1", got)
	}
	boundary.Close(ctx)
	if caller, hook := ctx.Value(key("caller")), ctx.Value(key("hook")); caller != nil || hook != 2 {
		t.Errorf("got %v and %v, want only the hook's value", caller, hook)
	}
}
