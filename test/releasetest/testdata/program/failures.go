package main

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/mpreg/mpreg"
)

// errors holds how calls fail: by it programs decide whether to try again.
func (k *checks) errors(c *mpreg.Client, node string) {
	for _, row := range []struct {
		want failure
		args []any
	}{
		{failure{mpreg.Failed, "boom", "fail", node, mpreg.ExecutedYes}, nil},
		{failure{2001, "out of paper", "coded", node, mpreg.ExecutedYes}, nil},
		{failure{mpreg.Internal, "", "panic", node, mpreg.ExecutedYes}, nil},
		{failure{mpreg.InvalidArgument, "", "add", node, mpreg.ExecutedNo}, []any{1, "two"}},
		{failure{mpreg.InvalidArgument, "", "train", node, mpreg.ExecutedNo}, []any{"rows", mpreg.Kwargs{"lr": 2}}},
	} {
		_, err := c.Call(k.ctx, row.want.Function, row.args...)
		k.fails(row.want.Function+" fails", err, row.want)
	}
	_, err := mpreg.Call[int](k.ctx, c, "join", "x")
	k.fails("a result of another type", err, failure{Code: mpreg.InvalidArgument, Function: "join", Executed: mpreg.ExecutedYes})

	var e *mpreg.Error
	_, err = c.Call(k.ctx, "nothing")
	if !lacksProvider(err) {
		k.report("no function", err, "no provider")
	}
	_, err = c.With(mpreg.At("nowhere")).Call(k.ctx, "add", 1, 2)
	if !lacksProvider(err) {
		k.report("no node with a loc", err, "no provider")
	}
	_, err = c.With(mpreg.WithClusterID("another")).Call(k.ctx, "add", 1, 2)
	if !errors.Is(err, mpreg.WrongCluster) || !errors.As(err, &e) || e.Executed != mpreg.ExecutedNo {
		k.report("another cluster", err, mpreg.WrongCluster)
	}
	sum, err := mpreg.Call[int](k.ctx, c.With(mpreg.WithClusterID(mpreg.DefaultClusterID)), "add", 1, 2)
	equal(k, "the same cluster", sum, err, 3)
}

// ends holds that a deadline and a cancel end the call, and the function too.
func (k *checks) ends(c *mpreg.Client) {
	for limit := 50 * time.Millisecond; !k.late(c, limit); limit *= 2 {
		if limit > patience {
			k.report("a deadline", "no function began before it", "one that did")
			return
		}
	}
	key := newKey()
	ctx, cancel := context.WithCancel(k.ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Call(ctx, "wait", key)
		ended <- err
	}()
	_, err := c.Call(k.ctx, "began", key)
	cancel()
	if end := <-ended; err != nil || !errors.Is(end, mpreg.Canceled) || !errors.Is(end, context.Canceled) {
		k.report("a cancel", []error{err, end}, mpreg.Canceled)
		return
	}
	why, err := mpreg.Call[string](k.ctx, c, "ended", key)
	equal(k, "the cancel of a function", why, err, context.Canceled.Error())
}

// late holds what a deadline does. It returns false if the function had not begun
// before it, as on a machine that is busy.
func (k *checks) late(c *mpreg.Client, limit time.Duration) bool {
	key := newKey()
	_, err := c.With(mpreg.Timeout(limit)).Call(k.ctx, "wait", key)
	if !errors.Is(err, mpreg.DeadlineExceeded) || !errors.Is(err, context.DeadlineExceeded) {
		k.report("a deadline", err, mpreg.DeadlineExceeded)
		return true
	}
	if _, err := c.With(mpreg.Timeout(time.Second)).Call(k.ctx, "began", key); err != nil {
		return false
	}
	why, err := mpreg.Call[string](k.ctx, c, "ended", key)
	equal(k, "the deadline of a function", why, err, context.DeadlineExceeded.Error())
	return true
}

// newKey returns a key that no call had before.
func newKey() string { return rand.Text() }

// lacksProvider accepts the errors of both versions, as docs/UPGRADING.md advises.
func lacksProvider(err error) bool {
	e, ok := errors.AsType[*mpreg.Error](err)
	return ok && e.Executed == mpreg.ExecutedNo && (e.Code == mpreg.NotFound || e.Code == mpreg.Unavailable && e.Details["no_provider"] == true)
}
