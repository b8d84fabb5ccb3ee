package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/test/faults/faultswitch"
)

// A binary has the tests of one package, and all faults.
type binary struct {
	path string
	pkg  *pkg
}

func (c *campaign) build(ctx context.Context, p *pkg, number int) (*binary, error) {
	b := &binary{path: filepath.Join(c.scratch, strconv.Itoa(number), filepath.Base(p.Dir)+".test"+exeSuffix), pkg: p}
	cmd := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-o", b.path, p.ImportPath) //nolint:gosec // the user's package
	cmd.Env = append(os.Environ(), c.goflags)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("building the tests of %s: %w\n%s", p.ImportPath, err, out)
	}
	return b, nil
}

var testName = regexp.MustCompile(`^(Test|Example|Fuzz)\S*$`)

// listTests returns the tests of a binary that the flags select.
func (c *campaign) listTests(ctx context.Context, b *binary) (tests []*test, _ error) {
	r, err := c.execute(ctx, b, invocation{flag: "-test.list=.", timeout: c.timeout})
	if err == nil && r.failure != nil {
		err = fmt.Errorf("listing the tests of %s: %w\n%s", b.pkg.ImportPath, r.failure, r.output)
	}
	for line := range strings.Lines(r.output) {
		name := strings.TrimSpace(line)
		if testName.MatchString(name) && (c.run == nil || c.run.MatchString(name)) && (c.skip == nil || !c.skip.MatchString(name)) {
			tests = append(tests, &test{binary: b, name: name})
		}
	}
	return tests, err
}

// An invocation says how to run a binary once.
type invocation struct {
	flag      string // selects the tests
	fault     int    // the one that is on, or 0
	timeout   time.Duration
	unlimited bool // the memory limit does not apply
}

// A result describes a run. Only a run without a fault has output and reached.
type result struct {
	failure  error // nil if the tests passed
	duration time.Duration
	output   string
	reached  string // the log of package faultswitch
}

var errTimeout = errors.New("timed out")

// execute runs a binary as go test would. An error means that there is no result, not that a test has failed.
func (c *campaign) execute(ctx context.Context, b *binary, in invocation) (r result, _ error) {
	// A test that crashes or is killed cannot remove its temporary files.
	dir, err := os.MkdirTemp(c.scratch, "")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the scratch directory is removed again at the end

	limited, cancel := context.WithTimeout(ctx, in.timeout)
	defer cancel()
	memoryMiB := c.memoryMiB
	if in.unlimited {
		memoryMiB = 0
	}
	cmd := command(limited, memoryMiB, b.path, in.flag, "-test.failfast", "-test.paniconexit0", fmt.Sprint("-test.short=", c.short))
	cmd.Dir = b.pkg.Dir
	cmd.Env = append(cmd.Environ(), "TMPDIR="+dir, "TMP="+dir,
		c.goflags, // the programs that a test builds have the faults too
		// Property tests must reach the same code in each run, and must not write their failures to the working tree.
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s",
		fmt.Sprint(faultswitch.FaultVariable, "=", in.fault), faultswitch.LogVariable+"=")

	// The output of a fault could fill the disk, so it is discarded. A pipe would stay open in an orphaned subprocess.
	outputFile, logFile := filepath.Join(dir, "faults.out"), filepath.Join(dir, "faults.log")
	if in.fault == 0 {
		out, err := os.Create(outputFile)
		if err := errors.Join(err, os.WriteFile(logFile, nil, 0o600)); err != nil {
			return r, err
		}
		defer out.Close()
		cmd.Stdout, cmd.Stderr = out, out
		cmd.Env = append(cmd.Env, faultswitch.LogVariable+"="+logFile)
	}

	start := time.Now()
	if err := cmd.Start(); err != nil {
		return r, err
	}
	r.failure = cmd.Wait()
	r.duration = time.Since(start)
	killSubprocesses(cmd)
	if r.failure != nil && limited.Err() != nil {
		r.failure = errTimeout
	}
	if ctx.Err() != nil || in.fault != 0 {
		return r, ctx.Err()
	}
	out, outErr := os.ReadFile(outputFile)
	log, err := os.ReadFile(logFile)
	r.output, r.reached = string(out), string(log)
	return r, errors.Join(outErr, err)
}
