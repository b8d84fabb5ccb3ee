package main

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// arrival is a call that starts at a set time, whether or not earlier calls have ended.
type arrival struct {
	at    time.Duration // since the start of the experiment
	light bool          // the light caller makes it

	// Set by play.
	served  bool
	latency time.Duration // since at, so that a late start counts too
}

// poisson returns arrivals between two times, with a mean interval. Their number is fixed, so that the offered load
// does not vary between rounds. Given that number, the arrivals of a Poisson process are uniformly distributed.
func poisson(random *rand.Rand, from, to, interval time.Duration) []arrival {
	arrivals := make([]arrival, int(math.Round(float64(to-from)/float64(interval))))
	for i := range arrivals {
		arrivals[i].at = from + time.Duration(random.Int64N(int64(to-from)))
	}
	return merge(arrivals)
}

// merge returns all the arrivals in order of time.
func merge(lists ...[]arrival) []arrival {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b arrival) int { return cmp.Compare(a.at, b.at) })
	return all
}

// play makes the calls and records their outcomes. It stops at the first error.
func play(ctx context.Context, arrivals []arrival, call func(context.Context, arrival) (served bool, err error)) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var calls sync.WaitGroup
	start := time.Now()
	for i := range arrivals {
		a := &arrivals[i]
		if pause(ctx, a.at-time.Since(start)) != nil {
			break
		}
		calls.Go(func() {
			served, err := call(ctx, *a)
			if err != nil {
				fail(err)
			}
			a.served = served
			a.latency = time.Since(start) - a.at
		})
	}
	calls.Wait()
	return context.Cause(ctx)
}

// pause waits for d, or returns the context's error.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
