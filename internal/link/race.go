package link

import (
	"context"
	"math/rand/v2"
	"time"
)

// Stagger is how long [Race] waits for an attempt before starting the next. An unreachable
// address thus costs this delay rather than a full timeout, as in RFC 8305, "Happy
// Eyeballs", section 5.
const Stagger = 250 * time.Millisecond

// retryDelay returns the pause before a failed attempt is repeated in a race that has lasted for elapsed. The pause is
// random, between half of a limit and the limit. The limit is graceDelay during [OutageGrace], and then grows in
// proportion to elapsed.
func retryDelay(elapsed time.Duration) time.Duration {
	limit := max(graceDelay, elapsed/(OutageGrace/graceDelay))
	return limit - rand.N(limit/2)
}

// Race runs attempts 0 to n−1 and returns the result and index of the first to succeed. It
// starts the next attempt after a failure or after Stagger, while earlier ones continue.
// On return the others are canceled, and drop receives the result of any that still
// succeeds.
//
// A failed attempt is repeated while the race lasts, so that an address that recovers does not wait for an unresponsive
// one to time out. Once each attempt has failed at least once, the race ends: winner is −1 and errs lists the first
// error of each in order of occurrence.
//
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
	outcomes := make(chan outcome)
	done := make(chan struct{})
	defer close(done)
	report := func(o outcome) {
		select {
		case outcomes <- o:
		case <-done: // Race has returned
			if o.err == nil {
				drop(o.result)
			}
		}
	}
	began := time.Now()
	begin := func(i int) {
		start(func() {
			r, err := try(ctx, i)
			report(outcome{i, r, err})
			// Only the first failure is reported, so that len(errs) counts the attempts that have failed.
			for err != nil {
				select {
				case <-time.After(retryDelay(time.Since(began))):
				case <-ctx.Done():
					return
				}
				if r, err = try(ctx, i); err == nil {
					report(outcome{i, r, nil})
				}
			}
		})
	}
	timer := time.NewTimer(Stagger)
	defer timer.Stop()
	started := 0
	startNext := func() {
		if started < n {
			begin(started)
			started++
			timer.Reset(Stagger)
		}
	}
	startNext()
	for len(errs) < n {
		select {
		case <-timer.C:
			startNext()
		case o := <-outcomes:
			if o.err == nil {
				return o.result, o.i, nil
			}
			errs = append(errs, o.err)
			startNext()
		}
	}
	return result, -1, errs
}
