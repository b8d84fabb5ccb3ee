package hook_test

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg/internal/hook"
)

func TestBackground(t *testing.T) {
	never := func(context.Context) { t.Error("a function ran without an owner") }
	if hook.Go(t.Context(), never) {
		t.Error("Go succeeded without a Background")
	}

	var b hook.Background
	ctx, ended := hook.WithBackground(t.Context(), &b), false
	if !hook.Go(ctx, func(ctx context.Context) { <-ctx.Done(); ended = true }) {
		t.Fatal("Go failed")
	}
	if b.Stop(); !ended {
		t.Error("Stop did not wait")
	}
	if hook.Go(ctx, never) {
		t.Error("Go succeeded after Stop")
	}
}
