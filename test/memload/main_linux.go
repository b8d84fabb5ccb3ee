package main

import (
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

//go:embed workloads.txt
var workloads string

var (
	pattern = flag.String("run", ".*", "the names of the workloads to run")
	custom  = flag.String("workload", "", "a line like those of workloads.txt, to run instead")
	count   = flag.Int("count", 1, "how often to run each workload")
	cgroups = flag.String("cgroups", "", "a cgroup v2 in which to make groups; without it, the limit is a ulimit")
	verbose = flag.Bool("v", false, "show the host's log and the first error")
)

// hostCommand is the first argument of the process that is measured. A workload follows it.
const hostCommand = "host"

func main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "memload:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 2 && args[0] == hostCommand {
		w, err := parseWorkload(args[1])
		if err != nil {
			return err
		}
		return runHost(w)
	}
	selected, err := selectWorkloads()
	if err != nil {
		return err
	}
	if len(args) == 0 {
		args = []string{os.Args[0]}
	}
	return runAll(selected, args)
}

// selectWorkloads returns the workloads that the flags ask for. Those whose names begin with "cg-" are for real cgroups, and
// the others for a ulimit.
func selectWorkloads() (selected []*workload, _ error) {
	if *custom != "" {
		w, err := parseWorkload(*custom)
		return []*workload{w}, err
	}
	names, err := regexp.Compile("^(" + *pattern + ")$")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(workloads) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		w, err := parseWorkload(line)
		if err != nil {
			return nil, err
		}
		if names.MatchString(w.name) && strings.HasPrefix(w.name, "cg-") == (*cgroups != "") {
			selected = append(selected, w)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("no workload matches %q", *pattern)
	}
	return selected, nil
}

// runAll prints a line for each workload and build. The builds alternate, so that noise affects all alike.
func runAll(selected []*workload, builds []string) error {
	var failures []error
	for _, w := range selected {
		for range *count {
			for _, build := range builds {
				result, err := measure(w, build)
				if err != nil {
					return fmt.Errorf("%s: %w", w.name, err)
				}
				_, _ = fmt.Fprintf(os.Stdout, "%-22s %-8s %s\n", w.name, filepath.Base(build), result)
				if !result.meets(w) {
					failures = append(failures, fmt.Errorf("%s fails %s", filepath.Base(build), w.name))
				}
			}
		}
	}
	return errors.Join(failures...)
}

// pause stands for time that an application or a caller spends on something else.
func pause(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}
