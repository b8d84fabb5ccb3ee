package mpreg_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// bubble runs f in a synctest bubble with a node on a network in memory.
func bubble(t *testing.T, cfg mpreg.Config, f func(t *testing.T, s *mpreg.Server, c *mpreg.Client, stop func() error)) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		s := nodetest.NewServer(t, cfg, mpreg.WithListener(network["node"]))
		stop := nodetest.Run(t, s)
		c := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial))
		f(t, s, c, stop)
	})
}

// TestDeadline checks that a call ends at its deadline, on the client and on the node,
// whether its function watches its context or not.
func TestDeadline(t *testing.T) {
	bubble(t, mpreg.Config{}, func(t *testing.T, s *mpreg.Server, c *mpreg.Client, _ func() error) {
		ended := make(chan error, 1)
		testkit.Must(t, s.Register("heeds", func(ctx context.Context) error {
			<-ctx.Done()
			ended <- ctx.Err()
			return ctx.Err()
		}))
		release := make(chan struct{})
		testkit.Must(t, s.Register("stubborn", func() { <-release }))
		defer close(release)
		for _, client := range []*mpreg.Client{c, s.Client()} {
			for _, fn := range []string{"heeds", "stubborn"} {
				start := time.Now()
				_, err := client.With(mpreg.Timeout(3*time.Second)).Call(t.Context(), fn)
				if !errors.Is(err, mpreg.DeadlineExceeded) || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%s: got %v, want deadline_exceeded and %v", fn, err, context.DeadlineExceeded)
				}
				if took := time.Since(start).Round(10 * time.Millisecond); took != 3*time.Second {
					t.Errorf("%s: took %v of fake time", fn, took)
				}
				if fn == "heeds" {
					if err := <-ended; !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("the function's context ended with %v", err)
					}
				}
			}
		}
	})
}
