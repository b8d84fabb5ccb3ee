// Command workloads runs healthy traffic in fake time, and prints how a cluster has served it. It is built against each
// version of mpreg.
//
//	workloads                 lists the pairs of a workload and a host, one on each line
//	workloads WORKLOAD HOST   runs one pair
//
// Each pair needs a process of its own, because a memory limit cannot be lifted again.
package main

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		_, err := os.Stdout.WriteString(listPairs())
		return err
	}
	if len(args) != 2 {
		return fmt.Errorf("got the arguments %q, want a workload and a host", args)
	}
	w, isWorkload := workloads[args[0]]
	h, isHost := hosts[args[1]]
	if !isWorkload || !isHost {
		return fmt.Errorf("%q is not a pair: run the command without arguments for a list", args)
	}
	runtime.GOMAXPROCS(2) // some of mpreg's limits depend on it, and outcomes should not depend on the machine
	if err := h.memory.apply(); err != nil {
		return err
	}
	printAndExit(func(t *testing.T) string {
		return w.run(t, h).outcomes(fmt.Sprintf("workload=%s host=%s", args[0], args[1]))
	})
	return nil
}

func listPairs() string {
	var lines strings.Builder
	for _, w := range slices.Sorted(maps.Keys(workloads)) {
		for _, h := range slices.Sorted(maps.Keys(hosts)) {
			if hosts[h].memory.limit == 0 || canLimitMemory {
				fmt.Fprintln(&lines, w, h)
			}
		}
	}
	return lines.String()
}

// printAndExit runs f in fake time, and prints its result. It runs f as a test, because synctest and mpregtest need one.
func printAndExit(f func(*testing.T) string) {
	out := os.Stdout
	os.Stdout = os.Stderr // keeps the output of package testing apart from the outcomes
	test := func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			if _, err := out.WriteString(f(t)); err != nil {
				t.Error(err)
			}
		})
	}
	testing.Main(nil, []testing.InternalTest{{Name: "Workload", F: test}}, nil, nil)
}
