package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

// offerInterval is the resolution at which offer starts calls.
const offerInterval = 200 * time.Microsecond

// journal records how calls ended that were made under load, where some of them
// fail.
type journal struct {
	mu      sync.Mutex
	served  []time.Duration // how long each took
	refused int             // at once, because of a limit
	failed  int             // in any other way
	why     error           // the first of these errors
}

// call makes a call and records how it ended.
func (j *journal) call(ctx context.Context, op operation) {
	start := time.Now()
	err := op(ctx)
	took := time.Since(start)
	j.mu.Lock()
	defer j.mu.Unlock()
	switch e, _ := errors.AsType[*mpreg.Error](err); {
	case err == nil:
		j.served = append(j.served, took)
	case e != nil && e.Code == mpreg.ResourceExhausted && e.Executed == mpreg.ExecutedNo:
		j.refused++
	default:
		j.failed++
		if j.why == nil {
			j.why = err
		}
	}
}

// sample sums up what was recorded in a span of time.
func (j *journal) sample(elapsed time.Duration) sample {
	s := sample{Calls: len(j.served), Elapsed: elapsed, Refused: j.refused, Failed: j.failed}
	s.setLatencies(j.served)
	return s
}

// crowd has callers repeat their ops until end is closed. Each caller makes at
// least one call, and goes on after failures. There is a caller for each op.
func crowd(ctx context.Context, ops []operation, end <-chan struct{}) (*journal, time.Duration) {
	j := &journal{}
	start := time.Now()
	var running sync.WaitGroup
	for _, op := range ops {
		running.Go(func() {
			for {
				j.call(ctx, op)
				select {
				case <-end:
					return
				case <-ctx.Done():
					return
				default:
				}
			}
		})
	}
	running.Wait()
	return j, time.Since(start)
}

// offer starts calls at a rate per second for some time, whether or not earlier
// calls have ended, as callers do that know nothing of each other. There is a
// caller for each op, and a call waits only if all are busy. offer returns when
// all calls have ended.
func offer(ctx context.Context, ops []operation, rate float64, span time.Duration) (*journal, time.Duration) {
	j := &journal{}
	calls := make(chan struct{})
	var running sync.WaitGroup
	for _, op := range ops {
		running.Go(func() {
			for range calls {
				j.call(ctx, op)
			}
		})
	}
	start := time.Now()
	err := pace(ctx, calls, rate, span)
	close(calls)
	running.Wait()
	j.why = errors.Join(j.why, err)
	return j, time.Since(start)
}

// pace sends to calls at a rate per second, at least once.
func pace(ctx context.Context, calls chan<- struct{}, rate float64, span time.Duration) error {
	start := time.Now()
	interval := min(time.Duration(float64(time.Second)/rate), span)
	tick, err := newTicker(max(offerInterval, interval)) // needless ticks would count as CPU time of the calls
	if err != nil {
		return err
	}
	defer tick.Close()
	for begun := 0; ctx.Err() == nil; {
		since := min(time.Since(start), span)
		for due := max(1, int(rate*since.Seconds())); begun < due; begun++ {
			calls <- struct{}{}
		}
		if since == span {
			return nil
		}
		if err := tick.wait(); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// measureAtRate is measure for calls that are offered at a rate per second.
func measureAtRate(ctx context.Context, ops []operation, rate float64, span time.Duration) (sample, error) {
	before := used()
	j, elapsed := offer(ctx, ops, rate, span)
	spent := used().since(before)
	s := j.sample(elapsed)
	s.Client = spent
	if s.Refused > 0 {
		return s, errors.New("calls were refused")
	}
	return s, j.why
}
