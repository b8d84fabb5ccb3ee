package main

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
)

// TestOverloadContenders runs the contenders that TestTables omits.
func TestOverloadContenders(t *testing.T) {
	for _, c := range relayedContenders {
		t.Run(c.name, func(t *testing.T) {
			testExperiments(t, c, task{Operation: recoveryExperiment, Load: 1})
		})
	}
}

// scriptedService is a limitedService that calls a function.
type scriptedService func(context.Context, time.Duration) error

func (s scriptedService) wait(ctx context.Context, d time.Duration) error { return s(ctx, d) }
func (scriptedService) Close() error                                      { return nil }

func rejectAll(context.Context, time.Duration) error { return mpreg.ResourceExhausted }

func scriptedCallers(heavy, light scriptedService) overloadCallers {
	return overloadCallers{heavy, light, rand.New(rand.NewPCG(1, 1))}
}

// TestGoodputOfALossSystem compares a server without a queue with Erlang's B formula, which holds only for
// Poisson arrivals.
func TestGoodputOfALossSystem(t *testing.T) {
	for load, want := range map[float64]float64{1: 0.689, 2: 0.851, 10: 0.974} {
		synctest.Test(t, func(t *testing.T) {
			slots := make(chan struct{}, limitedSlots)
			c := scriptedCallers(func(ctx context.Context, d time.Duration) error {
				select {
				case slots <- struct{}{}:
					defer func() { <-slots }()
					return pause(ctx, d)
				default:
					return mpreg.ResourceExhausted
				}
			}, nil)
			s, err := c.steady(t.Context(), task{Load: load, Span: time.Second})
			if err != nil || math.Abs(s.Share-want) > 0.04 {
				t.Errorf("goodput at %v × capacity = %.3f, %v, want about %v", load, s.Share, err, want)
			}
		})
	}
}

func TestRecoveryTime(t *testing.T) {
	const drop, cutoff = overloadSpans * time.Second, cutoffSpans * time.Second
	for _, slowFor := range []time.Duration{0, 2 * time.Second, cutoff} {
		synctest.Test(t, func(t *testing.T) {
			normalAt := time.Now().Add(drop + slowFor)
			c := scriptedCallers(func(ctx context.Context, d time.Duration) error {
				if time.Now().Before(normalAt) {
					d = d * 12 / 5 // within the deadline
				}
				return pause(ctx, d)
			}, nil)
			s, err := c.recovery(t.Context(), task{Load: 1, Span: time.Second})
			if err != nil || (s.Elapsed-slowFor).Abs() > 500*time.Millisecond {
				t.Errorf("recovery = %v, %v, want about %v", s.Elapsed, err, slowFor)
			}
		})
	}
}

func TestLightCallerIsCountedApart(t *testing.T) {
	const calls = 70 // 2 per second, after the first second
	synctest.Test(t, func(t *testing.T) {
		one := task{Load: 0.5, Span: time.Second}
		s, err := scriptedCallers(rejectAll, pause).lightBesideHeavy(t.Context(), one)
		if err != nil || s.Calls != calls || s.Failed != 0 {
			t.Errorf("served %d and lost %d, %v, want all %d served", s.Calls, s.Failed, err, calls)
		}
		s, err = scriptedCallers(pause, rejectAll).lightBesideHeavy(t.Context(), one)
		if err != nil || s.Calls != 0 || s.Failed != calls {
			t.Errorf("served %d and lost %d, %v, want all %d lost", s.Calls, s.Failed, err, calls)
		}
	})
}

func TestOtherFailuresAreNotOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scriptedCallers(func(context.Context, time.Duration) error { return mpreg.NotFound }, nil)
		if _, err := c.steady(t.Context(), task{Load: 1, Span: time.Second}); !errors.Is(err, mpreg.NotFound) {
			t.Errorf("got %v, want NotFound", err)
		}
	})
}
