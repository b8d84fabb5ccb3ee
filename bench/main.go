// Command bench compares mpreg with other RPC libraries in a single run. See
// README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := start(ctx)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
		// The usage has been printed.
	case err != nil:
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func start(ctx context.Context) error {
	if os.Getenv(processVariable) != "" {
		return runWorker(ctx, os.Stdin, os.Stdout)
	}
	return run(ctx, os.Args[1:], os.Stdout, os.Stderr)
}

func run(ctx context.Context, args []string, out, usage io.Writer) error {
	s := settings{bulk: 100 << 20, large: 16 << 20, connections: 10_000}
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(usage)
	flags.StringVar(&s.pattern, "run", "", "run only the rows whose \"section/row\" name matches `REGEXP`, such as ^echo/mpreg")
	flags.IntVar(&s.rounds, "rounds", 15, "report the median of `N` rounds")
	flags.DurationVar(&s.span, "for", 200*time.Millisecond, "duration of each measurement in a round")
	flags.IntVar(&s.echo, "bytes", echoBytes, "size of the echo payload in bytes")
	flags.StringVar(&s.profiles, "profile", "", "write each process's CPU, allocation and mutex profiles to `DIR` (slows down calls)")
	flags.StringVar(&s.otherBuild, "with", "", "also measure mpreg in another build of this `PROGRAM`")
	flags.StringVar((*string)(&s.page), "write", "", "also update the tables and the plot in the comma-separated Markdown `PAGES`, such as ../docs/PERFORMANCE.md")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 || s.rounds < 1 || s.span <= 0 || s.echo < 0 {
		return fmt.Errorf("invalid arguments %q: want -rounds of 1 or more, a positive -for, -bytes of 0 or more, and no positional arguments", args)
	}
	chosen, err := choose(s.pattern)
	if err != nil {
		return err
	}
	profile := ""
	if s.profiles != "" {
		profile = filepath.Join(s.profiles, "bench")
	}
	return profiled(profile, func() error { return tables(ctx, s, chosen, out) })
}

// tables runs the sections and prints their tables.
func tables(ctx context.Context, s settings, chosen []section, out io.Writer) error {
	for _, section := range chosen {
		if err := s.page.has(section.name); err != nil {
			return err
		}
	}
	for _, section := range chosen {
		if reason := section.unavailable(); reason != nil {
			if _, err := fmt.Fprintf(out, "Skipped %s: %v\n\n", section.name, reason); err != nil {
				return err
			}
			continue
		}
		otherLoad := watchMachine()
		tables, err := section.run(ctx, s.of(section), section.rows)
		if err != nil {
			return err
		}
		var text strings.Builder
		for _, t := range tables {
			t.write(&text)
		}
		fmt.Fprintf(&text, "Measured on %s with `go run . %s` (%s, %s/%s, %d cores).%s\n\n", time.Now().UTC().Format(time.DateOnly),
			s.flags(section), runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), otherLoad())
		if _, err := io.WriteString(out, text.String()); err != nil {
			return err
		}
		if err := s.page.renew(section.name, text.String(), tables); err != nil {
			return err
		}
	}
	return nil
}

// flags returns the flags that reproduce the tables of a section.
func (s settings) flags(of section) string {
	pattern := s.pattern
	if !of.partly {
		pattern = "^" + of.name + "/"
	}
	flags := fmt.Sprintf("-run '%s' -rounds %d -for %v", pattern, s.rounds, s.span)
	if s.otherBuild != "" {
		flags += " -with " + s.otherBuild
	}
	if s.echo != echoBytes {
		flags += fmt.Sprintf(" -bytes %d", s.echo)
	}
	return flags
}
