package main

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A test is a top-level test, example or fuzz target. Each runs in a process of its own, because it would otherwise not
// reach the code whose result an earlier test has cached.
type test struct {
	binary *binary
	name   string

	// These describe a run without a fault.
	passes   bool
	duration time.Duration
	reaches  map[int]bool

	hasRun    bool
	unlimited bool // it has failed under the memory limit, without a fault
}

// A runner runs a test with one fault, or with none if that is 0.
type runner func(ctx context.Context, t *test, fault int, timeout time.Duration) (result, error)

// A trial finds out which faults the tests catch.
type trial struct {
	run   runner
	notef func(format string, args ...any)

	jobs    int
	timeout time.Duration // of a test without a fault
	budget  time.Duration // 0 for none
}

// measure runs each test without a fault, and returns those that pass, cheapest first.
func (tr *trial) measure(ctx context.Context, tests []*test) ([]*test, error) {
	err := forEach(ctx, tr.jobs, tests, func(ctx context.Context, t *test) error {
		r, err := tr.run(ctx, t, 0, tr.timeout)
		if err != nil {
			return err
		}
		if r.failure != nil {
			const shown = 1000 // bytes from the end, because a test's logs precede its failure
			tr.notef("ignoring %v, which fails without a fault: %v\n%s", t, r.failure, r.output[max(0, len(r.output)-shown):])
		}
		t.passes, t.duration, t.reaches = r.failure == nil, r.duration, make(map[int]bool)
		for number := range strings.FieldsSeq(r.reached) {
			id, _ := strconv.Atoi(number)
			t.reaches[id] = true
		}
		return nil
	})
	tests = slices.DeleteFunc(slices.Clone(tests), func(t *test) bool { return !t.passes })
	slices.SortStableFunc(tests, func(a, b *test) int { return cmp.Compare(a.duration, b.duration) })
	return tests, err
}

// plant sets the outcome of each fault. tests are those of measure.
func (tr *trial) plant(ctx context.Context, faults []*fault, tests []*test) error {
	var queue []*fault
	for _, f := range faults {
		if slices.ContainsFunc(tests, func(t *test) bool { return t.reaches[f.id] }) {
			queue = append(queue, f)
		} else {
			f.outcome = unreached
		}
	}
	// If the budget runs out, the faults that were tried are a fair sample.
	rand.Shuffle(len(queue), func(i, j int) { queue[i], queue[j] = queue[j], queue[i] })

	start := time.Now()
	var done atomic.Int64
	err := forEach(ctx, tr.jobs, queue, func(ctx context.Context, f *fault) error {
		if tr.budget > 0 && time.Since(start) >= tr.budget {
			return nil
		}
		err := tr.try(ctx, f, tests)
		if n := done.Add(1); n%100 == 0 {
			tr.notef("tried %d of %d reached faults", n, len(queue))
		}
		return err
	})
	if err != nil {
		return err
	}
	return tr.recheck(ctx, faults)
}

// try runs the tests that reach a fault until one catches it.
func (tr *trial) try(ctx context.Context, f *fault, tests []*test) error {
	for _, t := range tests {
		if !t.reaches[f.id] {
			continue
		}
		catches, err := tr.catches(ctx, t, f)
		if err != nil {
			return err
		}
		if catches {
			f.outcome, f.test = caught, t
			return nil
		}
	}
	f.outcome = survived
	return nil
}

// catches reports whether a test fails twice in a row with a fault. After a single failure, a flaky test could hide a survivor.
func (tr *trial) catches(ctx context.Context, t *test, f *fault) (bool, error) {
	timeout := timeoutFor(t.duration)
	first, err := tr.run(ctx, t, f.id, timeout)
	if err != nil || first.failure == nil {
		return false, err
	}
	timedOut := errors.Is(first.failure, errTimeout)
	if timedOut { // the machine may be busier now than when the test was measured
		control, err := tr.run(ctx, t, 0, tr.timeout)
		if err != nil {
			return false, err
		}
		timeout = max(timeout, timeoutFor(control.duration))
	}
	second, err := tr.run(ctx, t, f.id, timeout)
	if err == nil && second.failure == nil && !timedOut {
		tr.notef("%v failed only once with the fault at %s", t, f.position())
	}
	return second.failure != nil, err
}

// timeoutFor returns how long a test may run with a fault, given its duration without one. A fault that hangs costs twice that.
func timeoutFor(duration time.Duration) time.Duration { return 2*time.Second + 5*duration }

// recheck withdraws the catches of tests that now fail without a fault, such as those that pass only the first time.
func (tr *trial) recheck(ctx context.Context, faults []*fault) error {
	catches := make(map[*test][]*fault)
	var tests []*test
	for _, f := range faults {
		if f.outcome == caught {
			if catches[f.test] == nil {
				tests = append(tests, f.test)
			}
			catches[f.test] = append(catches[f.test], f)
		}
	}
	return forEach(ctx, tr.jobs, tests, func(ctx context.Context, t *test) error {
		r, err := tr.run(ctx, t, 0, tr.timeout)
		if err == nil && r.failure != nil {
			tr.notef("%v now fails without a fault, so what it caught counts as untried: %v\n%.1000s", t, r.failure, r.output)
			for _, f := range catches[t] {
				f.outcome, f.test = untried, nil
			}
		}
		return err
	})
}

func (t *test) String() string { return t.name + " of " + t.binary.pkg.ImportPath }

// forEach calls f for each item, on the given number of goroutines. It stops at the first error.
func forEach[T any](ctx context.Context, jobs int, items []T, f func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range jobs {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				if err := f(ctx, items[i]); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
