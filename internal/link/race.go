package link

import (
	"context"
	"time"
)

// Stagger is how long [Race] waits for an attempt before starting the next. An unreachable
// address thus costs this delay rather than a full timeout, as in RFC 8305, "Happy
// Eyeballs", section 5.
const Stagger = 250 * time.Millisecond

// Race runs attempts 0 to n−1 and returns the result and index of the first to succeed. It
// starts the next attempt after a failure or after Stagger, while earlier ones continue.
// On return the others are canceled, and drop receives the result of any that still
// succeeds. If all fail, winner is −1 and errs lists the errors in order of occurrence.
// Race waits only for attempts, so try must honor its context. start runs each attempt and
// owns its goroutine.
func Race[T any](ctx context.Context, n int, start func(func()), try func(ctx context.Context, i int) (T, error), drop func(T)) (result T, winner int, errs Failures) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		i      int
		result T
		err    error
	}
	outcomes, done := make(chan outcome), make(chan struct{})
	defer close(done)
	begin := func(i int) {
		start(func() {
			r, err := try(ctx, i)
			select {
			case outcomes <- outcome{i, r, err}:
			case <-done:
				if err == nil {
					drop(r)
				}
			}
		})
	}
	timer := time.NewTimer(Stagger)
	defer timer.Stop()
	started := 0
	next := func() {
		if started < n {
			begin(started)
			started++
			timer.Reset(Stagger)
		}
	}
	for next(); len(errs) < n; {
		select {
		case <-timer.C:
			next()
		case o := <-outcomes:
			if o.err == nil {
				return o.result, o.i, nil
			}
			errs = append(errs, o.err)
			next()
		}
	}
	return result, -1, errs
}
