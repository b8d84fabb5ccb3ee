package clustertest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestDeadlineAcrossHops: nodes tell each other the time that is left until the
// deadline, and both ends keep it.
func TestDeadlineAcrossHops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type seen struct {
			left time.Duration
			err  error
		}
		saw := make(chan seen, 1)
		c := mpregtest.NewCluster(t, 2, onRemoteNodes("wait", func(ctx context.Context) {
			deadline, _ := ctx.Deadline()
			left := time.Until(deadline)
			<-ctx.Done()
			saw <- seen{left, ctx.Err()}
		}))
		client := c.Node(0).Client()
		start := time.Now()
		_, err := client.With(mpreg.Timeout(time.Minute)).Call(t.Context(), "wait")
		var e *mpreg.Error
		if !errors.As(err, &e) || e.Code != mpreg.DeadlineExceeded || !errors.Is(err, context.DeadlineExceeded) || e.Executed == mpreg.ExecutedNo {
			t.Errorf("got %#v", err)
		}
		if took := time.Since(start); took != time.Minute {
			t.Errorf("after %v of fake time", took)
		}
		if got := <-saw; got.left != time.Minute || !errors.Is(got.err, context.DeadlineExceeded) {
			t.Errorf("the function: %+v", got)
		}
	})
}

// TestCloseAcrossHops checks that closing a client cancels its calls on other nodes.
func TestCloseAcrossHops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan error, 1)
		c := mpregtest.NewCluster(t, 2, onRemoteNodes("wait", func(ctx context.Context) { <-ctx.Done(); ended <- ctx.Err() }))
		client := c.Node(0).Client()
		call := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "wait") })
		synctest.Wait()
		testkit.Must(t, client.Close())
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the function's context: %v", err)
		}
		if got := <-call; !errors.Is(got.Err, mpreg.Canceled) && !errors.Is(got.Err, mpreg.Unavailable) {
			t.Errorf("the call: %v", got.Err)
		}
	})
}
