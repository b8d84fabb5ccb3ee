package main

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestCallWhoseLookupUsesUpTheRateLimit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var calls atomic.Int64
	url := checkedNode(t, mpreg.Config{}, registrations{"greet": func(name string) string { return "hi " + name }},
		mpreg.WithAuthorizer(func(context.Context, *mpreg.Invocation) error {
			if calls.Add(1) == 2 {
				return mpreg.Errorf(mpreg.ResourceExhausted, "rate limit exceeded")
			}
			return nil
		}))
	if got := execute(t.Context(), "", "call", "greet", "john", "--url", url); got != (outcome{exitOK, "hi john\n", ""}) || calls.Load() != 3 {
		t.Errorf("got %+v after %d calls", got, calls.Load())
	}
}
