// Faults plants faults in changed code, and lists those that no test notices. README.md explains how to use it.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"time"
)

const usage = `usage: .ci/faults [flags] [packages and files]

Drops each statement, check and clause in turn, and lists the faults that no test notices.
Without arguments, it uses the lines that have changed. See test/faults/README.md.

`

const (
	exitFailure = 1
	exitUsage   = 2
)

type options struct {
	targets           []string
	base, only, tests string
	run, skip         *regexp.Regexp
	short             bool
	list, verbose     bool
	jobs              int
	budget, timeout   time.Duration
	memoryMiB         uint
}

func main() {
	// Tests run in process groups of their own, which the signals of a terminal do not reach.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// run returns the exit status, which does not depend on the survivors.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	c := &campaign{notes: stderr}
	flags := c.flags(stderr)
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil: // Parse has reported it
		return exitUsage
	}
	c.targets = flags.Args()
	if err := c.validate(); err != nil {
		c.notef("%v", err)
		return exitUsage
	}
	if err := c.conduct(ctx, stdout); err != nil {
		c.notef("%v", cmp.Or(context.Cause(ctx), err))
		return exitFailure
	}
	return 0
}

func (o *options) flags(stderr io.Writer) *flag.FlagSet {
	flags := flag.NewFlagSet("faults", flag.ContinueOnError)
	flags.SetOutput(stderr)
	flags.Usage = func() {
		_, _ = io.WriteString(stderr, usage)
		flags.PrintDefaults()
	}
	compileTo := func(target **regexp.Regexp) func(string) error {
		return func(text string) (err error) {
			*target, err = regexp.Compile(text)
			return err
		}
	}
	flags.StringVar(&o.base, "base", "", "use the lines that have changed since this `commit` (default: where the branch left main)")
	flags.StringVar(&o.only, "only", "", "try only the faults that the report in this `file` lists as not caught")
	flags.StringVar(&o.tests, "tests", "", "run the tests of these `packages`, separated by commas (default: see "+guidePage+")")
	flags.Func("run", "run only the top-level tests that match this `regexp`", compileTo(&o.run))
	flags.Func("skip", "omit the top-level tests that match this `regexp`", compileTo(&o.skip))
	flags.BoolVar(&o.short, "short", true, "run the tests with -short")
	flags.BoolVar(&o.list, "list", false, "list the faults, and run no test")
	flags.BoolVar(&o.verbose, "v", false, "also list the caught faults, each with its test")
	flags.IntVar(&o.jobs, "j", runtime.GOMAXPROCS(0), "run this many tests at once")
	flags.DurationVar(&o.budget, "budget", 0, "try faults in random order for about this long, not counting the preparation (default: try all)")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "ignore a test that takes longer without a fault")
	flags.UintVar(&o.memoryMiB, "memory", 2048, "on Linux, limit each process of a test to this many `MiB`; 0 for no limit")
	return flags
}

func (o *options) validate() error {
	for _, target := range o.targets {
		if strings.HasPrefix(target, "-") {
			return fmt.Errorf("put %s before the packages and files", target)
		}
	}
	switch {
	case o.jobs < 1:
		return errors.New("-j must be at least 1")
	case o.budget < 0:
		return errors.New("-budget must not be negative")
	case o.timeout <= 0:
		return errors.New("-timeout must be positive")
	}
	return nil
}
