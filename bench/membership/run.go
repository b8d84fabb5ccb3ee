package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"
)

// runner runs scenarios, and prints its progress.
type runner struct {
	settings
	progress   io.Writer
	goroutines int // goroutines of the program without a cluster
}

// run measures clusters of one size: one scenario after the other, with the
// contenders in turn. If a trial fails, its cells stay empty, and the other
// trials still run.
func (r *runner) run(ctx context.Context, size int, chosen []choice) (results, error) {
	found := make(results)
	var failed []error
	for _, s := range chosen {
		for round := range r.rounds {
			for _, c := range s.contenders {
				if ctx.Err() != nil {
					return found, errors.Join(append(failed, ctx.Err())...)
				}
				what := fmt.Sprintf("%d nodes, %s, %s, round %d", size, s.name, c.name, round+1)
				record := func(at *row, f figure) {
					fmt.Fprintf(r.progress, "%s: %s: %s\n", what, at.name, f.show(at.unit))
					found.add(at, c.name, f)
				}
				if err := r.trial(ctx, s.scenario, c, size, record); err != nil {
					err = fmt.Errorf("%s: %w", what, err)
					fmt.Fprintln(r.progress, err)
					failed = append(failed, err)
				}
			}
		}
	}
	return found, errors.Join(failed...)
}

func (r *runner) trial(ctx context.Context, s scenario, c contender, size int, record func(*row, figure)) error {
	t := newTrial(r.settings, c, size, record)
	err := s.run(ctx, t)
	return errors.Join(err, t.close(), r.settle(ctx))
}

// settle waits until a cluster is gone. Some of memberlist's goroutines outlive
// their cluster for seconds, and would be counted for the next one.
func (r *runner) settle(ctx context.Context) error {
	for end := time.Now().Add(30 * time.Second); runtime.NumGoroutine() > r.goroutines && time.Now().Before(end); {
		if err := pause(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// trial is one run of a scenario with one contender: a fresh cluster on a fresh
// network.
type trial struct {
	settings
	size     int
	helpers  int // how many goroutines of the contender's nodes belong to the benchmark
	network  *network
	views    *viewTable
	cluster  cluster
	empty    usage    // the usage before the first node
	versions []uint64 // the versions of the nodes' catalogs
	running  []int    // the nodes that are neither stopped nor cut off
	record   func(*row, figure)
}

// newTrial prepares a cluster without nodes.
func newTrial(s settings, c contender, size int, record func(*row, figure)) *trial {
	n, b := newNetwork(size), newViewTable(size)
	t := &trial{
		settings: s, size: size, helpers: c.helpers, network: n, views: b, cluster: c.open(n, b),
		versions: make([]uint64, size), record: record,
	}
	t.empty = used(n)
	return t
}

// close ends everything that runs.
func (t *trial) close() error {
	t.network.close()
	return t.cluster.close()
}

// startAll starts the nodes one after the other, without pauses. It returns
// when the last one was started.
func (t *trial) startAll(ctx context.Context) (last time.Time, err error) {
	for node := range t.size {
		last = time.Now()
		if t.versions[node], err = t.cluster.start(ctx, node); err != nil {
			return last, fmt.Errorf("starting node %d: %w", node, err)
		}
		t.running = append(t.running, node)
	}
	return last, nil
}

// formLimit is how long a cluster may take to form. A cluster that takes longer
// can't be measured.
const formLimit = time.Minute

// form starts the nodes and waits until they know each other. It does not wait
// for the catalogs, because scenarios that wait for members do not need them.
func (t *trial) form(ctx context.Context) error {
	if _, err := t.startAll(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, formLimit)
	defer cancel()
	_, err := t.expectMembers().wait(ctx)
	return err
}

// expectMembers expects that all running nodes know each other.
func (t *trial) expectMembers() *expectation {
	return t.views.expect(t.running, t.running, func(_ int, c cell) bool { return c.alive })
}

// expectCatalogs expects that all running nodes know the given nodes with their
// current catalogs.
func (t *trial) expectCatalogs(of ...int) *expectation {
	versions := slices.Clone(t.versions)
	return t.views.expect(t.running, of, func(member int, c cell) bool {
		return c.alive && c.version >= versions[member]
	})
}

// expectGone removes a node from the running ones, and expects that these learn
// that it is gone.
func (t *trial) expectGone(node int) *expectation {
	t.running = slices.DeleteFunc(t.running, func(i int) bool { return i == node })
	return t.views.expect(t.running, []int{node}, func(_ int, c cell) bool { return !c.alive })
}

// await records how long it took from begin until e was met. If that takes
// longer than limit, it records so, which is not an error.
func (t *trial) await(ctx context.Context, r *row, begin time.Time, e *expectation, limit time.Duration) error {
	waiting, cancel := context.WithDeadline(ctx, begin.Add(limit))
	defer cancel()
	met, err := e.wait(waiting)
	switch {
	case err == nil:
		t.record(r, took(met.Sub(begin)))
	case ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded):
		t.record(r, notIn(limit))
	default:
		return err
	}
	return nil
}

// pause waits for d.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
