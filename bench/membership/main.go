// Command membership compares how quickly mpreg and hashicorp/memberlist
// propagate membership and function changes. All nodes run in this process,
// each on its own loopback address, and both libraries are subjected to the
// same faults. See README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	switch {
	case errors.Is(err, flag.ErrHelp):
		// The flags were printed, as the user asked.
	case err != nil:
		fmt.Fprintln(os.Stderr, "membership:", err)
		os.Exit(1)
	}
}

// run measures what args ask for. It prints tables on out, and what it is doing
// on progress. If some measurements fail, it still prints the others.
func run(ctx context.Context, args []string, out, progress io.Writer) error {
	flags := flag.NewFlagSet("membership", flag.ContinueOnError)
	flags.SetOutput(progress)
	nodes := flags.String("nodes", "10,30,100", "comma-separated cluster `SIZES`")
	only := flags.String("only", "", "run only the measurements whose \"scenario/contender\" name matches `REGEXP`, such as ^start/")
	rounds := flags.Int("rounds", 0, "run each scenario `N` times per contender (default 3, or 1 with -quick)")
	limit := flags.Duration("limit", 0, "limit each measurement and the idle period to `D` (default 10m for startup, 90s for idling, 2m for the rest)")
	brief := flags.Bool("quick", false, "use short waits, as a smoke test")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 || *rounds < 0 {
		return fmt.Errorf("invalid arguments %q: want -rounds of 1 or more, and no positional arguments", args)
	}
	s := thorough
	if *brief {
		s = quick
	}
	if *rounds > 0 {
		s.rounds = *rounds
	}
	if *limit > 0 {
		s = s.within(*limit)
	}
	sizes, err := parseSizes(*nodes)
	if err != nil {
		return err
	}
	chosen, err := choose(*only)
	if err != nil {
		return err
	}
	return report(ctx, s, sizes, chosen, out, progress)
}

// minNodes is the smallest cluster for the scenarios: some nodes must stay when
// others go.
const minNodes = 6

func parseSizes(list string) ([]int, error) {
	var sizes []int
	for field := range strings.SplitSeq(list, ",") {
		size, err := strconv.Atoi(strings.TrimSpace(field))
		if err != nil || size < minNodes || size > 1000 {
			return nil, fmt.Errorf("-nodes: invalid size %q: must be between %d and 1000", field, minNodes)
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}

// report runs the scenarios and prints the tables.
func report(ctx context.Context, s settings, sizes []int, chosen []choice, out, progress io.Writer) error {
	_, err := fmt.Fprintf(out, `%s; all nodes in one process. Rounds: %d; medians.
Traffic is bytes sent, excluding TCP, UDP and IP headers.
Ideal traffic sends each catalog (%d functions, %s) once to every other node.
The idle period lasts %v, the partition %v and the CPU load %v.

`, machine(time.Now()), s.rounds, offersPerNode, data(float64(len(text(catalogOf(0))))), s.idle, s.split, s.load)
	if err != nil {
		return err
	}
	var rows []*row
	for _, one := range chosen {
		rows = append(rows, one.rows...)
	}
	r := &runner{settings: s, progress: progress, goroutines: runtime.NumGoroutine()}
	var failed []error
	for _, size := range sizes {
		found, err := r.run(ctx, size, chosen)
		failed = append(failed, err, found.write(out, size, rows))
	}
	return errors.Join(failed...)
}

// machine describes the machine of the measurement.
func machine(now time.Time) string {
	cpu := ""
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		if _, after, ok := strings.Cut(string(info), "model name"); ok {
			cpu, _, _ = strings.Cut(after, "\n")
			cpu = ", " + strings.TrimLeft(cpu, " \t:")
		}
	}
	return fmt.Sprintf("%s, %s %s/%s, %d cores%s", now.Format(time.DateOnly),
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.GOMAXPROCS(0), cpu)
}
