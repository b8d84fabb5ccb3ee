package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"sync"
	"time"
)

// A campaign is one run of the command.
type campaign struct {
	options
	module  *module
	scratch string // has the overlay, the binaries and the temporary files of the tests
	goflags string // the environment variable that applies the overlay

	notesMu sync.Mutex
	notes   io.Writer
}

// notef reports progress, or something that limits the result. It is safe for concurrent use.
func (c *campaign) notef(format string, args ...any) {
	c.notesMu.Lock()
	defer c.notesMu.Unlock()
	_, _ = fmt.Fprintf(c.notes, "faults: "+format+"\n", args...)
}

// conduct writes the report to out. If it is interrupted while it plants faults, it reports the outcomes so far.
func (c *campaign) conduct(ctx context.Context, out io.Writer) (err error) {
	if c.module, err = currentModule(ctx); err != nil {
		return err
	}
	if c.scratch, err = os.MkdirTemp("", "faults"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(c.scratch)) }()

	faults, err := c.faults(ctx)
	if err != nil {
		return err
	}
	if len(faults) > 0 && !c.list {
		tr := &trial{run: c.runTest, notef: c.notef, jobs: c.jobs, timeout: c.timeout, budget: c.budget}
		var tests []*test
		if tests, err = c.passingTests(ctx, tr, faults); err != nil {
			return err
		}
		err = tr.plant(ctx, faults, tests)
	}
	_, writeErr := io.WriteString(out, report(faults, c.verbose))
	return errors.Join(err, writeErr)
}

// faults writes the overlay, and returns the faults to try. The overlay ignores -only, so that the build cache still applies.
func (c *campaign) faults(ctx context.Context) ([]*fault, error) {
	sources, err := c.sources(ctx)
	if err != nil {
		return nil, err
	}
	faults, err := c.writeOverlay(ctx, sources)
	if err != nil || c.only == "" {
		return faults, err
	}
	return c.listedIn(c.only, faults)
}

// passingTests builds the tests, and runs them without a fault.
func (c *campaign) passingTests(ctx context.Context, tr *trial, faults []*fault) ([]*test, error) {
	suites, err := c.suites(ctx, faults)
	if err != nil {
		return nil, err
	}
	var tests []*test
	for i, p := range suites {
		c.notef("building the tests of %s", p.ImportPath)
		b, err := c.build(ctx, p, i)
		if err != nil {
			return nil, err
		}
		listed, err := c.listTests(ctx, b)
		if err != nil {
			return nil, err
		}
		tests = append(tests, listed...)
	}
	if len(tests) == 0 && (c.run != nil || c.skip != nil) {
		return nil, errors.New("-run and -skip leave no test")
	}
	c.notef("running %d tests to see which of %d faults they reach", len(tests), len(faults))
	passing, err := tr.measure(ctx, tests)
	if err == nil && len(passing) == 0 && len(tests) > 0 {
		err = errors.New("every test fails without a fault")
	}
	return passing, err
}

func (c *campaign) runTest(ctx context.Context, t *test, fault int, timeout time.Duration) (result, error) {
	in := invocation{flag: "-test.run=^" + regexp.QuoteMeta(t.name) + "$", fault: fault, timeout: timeout, unlimited: t.unlimited}
	r, err := c.execute(ctx, t.binary, in)
	if t.hasRun {
		return r, err
	}
	// A test's first run has no fault, and no other runs beside it. Nodes adapt to a memory limit, which fails some tests.
	t.hasRun = true
	if err == nil && r.failure != nil && !errors.Is(r.failure, errTimeout) && c.memoryMiB > 0 {
		t.unlimited, in.unlimited = true, true
		return c.execute(ctx, t.binary, in)
	}
	return r, err
}
