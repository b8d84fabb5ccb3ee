package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg"
)

// The experiments of overloadSection. A task's Load is the heavy caller's.
const (
	steadyExperiment   = "steady load"
	recoveryExperiment = "recovery"
	lightExperiment    = "light caller"
)

// Durations, in spans of a task. The three rows of steady load and the recovery together last as long as one row of
// a light caller, which makes few calls.
const (
	steadySpans   = 9
	overloadSpans = 3 // before a recovery
	cutoffSpans   = 6 // for a recovery
	lightSpans    = 36
)

// Loads, as multiples of capacity.
const (
	calmLoad  = 0.5 // during a recovery
	lightLoad = 0.1
)

// normalRun is how many calls in a row must have normal latency to end a recovery.
const normalRun = 20

// serviceTime is how long the limited function takes. With a shorter one, the many callers of the section would
// compete for the cores of a small machine.
func serviceTime(span time.Duration) time.Duration { return span / 5 }

// callDeadline is how long a caller waits for it.
func callDeadline(span time.Duration) time.Duration { return serviceTime(span) * 5 / 2 }

// overloadCallers are two callers of the limited function, each with its own connection.
type overloadCallers struct {
	heavy, light limitedService
	random       *rand.Rand // seeded, so that all contenders get the same arrivals
}

// overloadContender returns a contender whose client runs the experiments.
func overloadContender(name string, dial func(context.Context, string) (limitedService, error), servers ...server) contender {
	connect := func(ctx context.Context, address string) (client, error) {
		heavy, err := dial(ctx, address)
		if err != nil {
			return client{}, err
		}
		light, err := dial(ctx, address)
		if err != nil {
			return client{}, closedBecause(err, heavy)
		}
		c := overloadCallers{heavy, light, rand.New(rand.NewPCG(1, 1))}
		return client{Closer: closers{heavy, light}, experiments: map[string]experiment{
			steadyExperiment:   c.steady,
			recoveryExperiment: c.recovery,
			lightExperiment:    c.lightBesideHeavy,
		}}, nil
	}
	return contender{name: name, servers: servers, connect: connect}
}

// steady sets the sample's Share to the goodput.
func (c overloadCallers) steady(ctx context.Context, t task) (sample, error) {
	end := steadySpans * t.Span
	calls := c.arrivals(t, t.Load, 0, end)
	err := c.play(ctx, t, calls)
	return sample{Share: goodput(calls, t.Span, end)}, err
}

// recovery sets the sample's Elapsed to the time from the end of an overload until latency is normal.
func (c overloadCallers) recovery(ctx context.Context, t task) (sample, error) {
	drop := overloadSpans * t.Span
	cutoff := cutoffSpans * t.Span
	overload := c.arrivals(t, t.Load, 0, drop)
	calls := merge(overload, c.arrivals(t, calmLoad, drop, drop+cutoff))
	err := c.play(ctx, t, calls)
	if at, ok := firstNormalRun(calls[len(overload):], serviceTime(t.Span)); ok {
		return sample{Elapsed: at - drop}, err
	}
	return sample{Elapsed: cutoff}, err
}

// lightBesideHeavy counts the light caller's calls in the sample, and sets its Share to the goodput of both callers.
func (c overloadCallers) lightBesideHeavy(ctx context.Context, t task) (sample, error) {
	end := lightSpans * t.Span
	light := c.arrivals(t, lightLoad, t.Span, end)
	for i := range light {
		light[i].light = true
	}
	calls := merge(light, c.arrivals(t, t.Load, 0, end))
	err := c.play(ctx, t, calls)
	s := sample{Share: goodput(calls, t.Span, end)}
	for _, call := range calls {
		if call.light && call.served {
			s.Calls++
		}
	}
	s.Failed = len(light) - s.Calls
	return s, err
}

// arrivals returns calls at a multiple of capacity.
func (c overloadCallers) arrivals(t task, load float64, from, to time.Duration) []arrival {
	interval := float64(serviceTime(t.Span)) / (load * limitedSlots)
	return poisson(c.random, from, to, time.Duration(interval))
}

// play makes the calls. It fails if one fails for another reason than overload.
func (c overloadCallers) play(ctx context.Context, t task, calls []arrival) error {
	return play(ctx, calls, func(ctx context.Context, a arrival) (bool, error) {
		caller := c.heavy
		if a.light {
			caller = c.light
		}
		deadline := time.Now().Add(callDeadline(t.Span))
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		err := caller.wait(ctx, serviceTime(t.Span))
		if !time.Now().Before(deadline) || errors.Is(err, mpreg.ResourceExhausted) || errors.Is(err, mpreg.DeadlineExceeded) {
			return false, nil
		}
		return err == nil, err
	})
}

// goodput returns the successful calls that ended by end, as a share of capacity. It omits the first span, in
// which the queue fills.
func goodput(calls []arrival, span, end time.Duration) float64 {
	var work time.Duration
	for _, call := range calls {
		if ended := call.at + call.latency; call.served && ended > span && ended <= end {
			work += serviceTime(span)
		}
	}
	return float64(work) / float64(limitedSlots*(end-span))
}

// firstNormalRun returns the start of the first normalRun calls in a row that have normal latency. Random arrivals
// sometimes wait at any load. So a call is normal if it ends at most half a service time later than it would behind
// a first-in, first-out queue that has seen only these calls.
func firstNormalRun(calls []arrival, service time.Duration) (at time.Duration, ok bool) {
	var freeAt [limitedSlots]time.Duration
	run := 0
	for i, call := range calls {
		slot := &freeAt[i%limitedSlots] // all calls take equally long, so the slots become free in turn
		*slot = max(*slot, call.at) + service
		run++
		if !call.served || call.at+call.latency > *slot+service/2 {
			run = 0
		}
		if run == normalRun {
			return calls[i+1-run].at, true
		}
	}
	return 0, false
}
