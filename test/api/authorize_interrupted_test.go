package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// An authorizer that gives up because the call has ended has not denied it.
func TestInterruptedAuthorizer(t *testing.T) {
	for name, option := range map[string]func(mpreg.Authorizer) mpreg.ServerOption{
		"authorizer": mpreg.WithAuthorizer, "entry authorizer": mpreg.WithEntryAuthorizer,
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			s := nodetest.Serve(t, mpreg.Config{}, option(func(ctx context.Context, _ *mpreg.Invocation) error {
				cancel()
				<-ctx.Done()
				return fmt.Errorf("policy server: %w", ctx.Err())
			}))
			failed := make(chan error, 1)
			s.Observe(func(_ context.Context, e mpreg.Event) { failed <- e.Err }, mpreg.CommandFailed)
			_, _ = nodetest.Connect(t, s.URL()).Call(ctx, "echo", 1)
			if e := nodetest.AsError(t, testkit.Within(t, "the failure", failed)); !errors.Is(e, mpreg.Canceled) || e.Executed != mpreg.ExecutedNo {
				t.Errorf("got %v, want canceled and executed no", e)
			}
		})
	}
}
