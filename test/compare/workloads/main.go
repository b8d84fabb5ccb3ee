// Command workloads runs traffic in fake time, and prints how a cluster has served it. It is built against each version
// of mpreg.
//
//	workloads healthy                    lists the scenarios without an incident, one on each line
//	workloads incidents                  lists those with one
//	workloads WORKLOAD HOST [INCIDENT]   runs one scenario, which need not be listed
//
// Each scenario needs a process of its own, because a memory limit cannot be lifted again.
package main

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/test/compare/faketime"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 1 && (args[0] == "healthy" || args[0] == "incidents") {
		_, err := os.Stdout.WriteString(listScenarios(args[0] == "incidents"))
		return err
	}
	s, err := parseScenario(args)
	if err != nil {
		return err
	}
	// Some of mpreg's limits depend on the number of processors, and outcomes should not depend on the machine. Only the
	// garbage collector near a memory limit needs a second one, which makes a run slower and less repeatable.
	runtime.GOMAXPROCS(2)
	if s.incident != nil && s.host.memory.limit == 0 {
		runtime.GOMAXPROCS(1)
	}
	if err := s.host.memory.apply(); err != nil {
		return err
	}
	faketime.PrintAndExit(func(t *testing.T) string { return s.run(t).outcomes(s.name) })
	return nil
}

func parseScenario(args []string) (scenario, error) {
	if len(args) != 2 && len(args) != 3 {
		return scenario{}, fmt.Errorf(`got the arguments %q, want "healthy", "incidents", or WORKLOAD HOST [INCIDENT]`, args)
	}
	s := scenario{name: fmt.Sprintf("workload=%s host=%s", args[0], args[1])}
	var err error
	if s.workload, err = lookUp(workloads, "workload", args[0]); err != nil {
		return s, err
	}
	if s.host, err = lookUp(hosts, "host", args[1]); err != nil || len(args) == 2 {
		return s, err
	}
	if s.workload.pace == 0 {
		return s, fmt.Errorf("the workload %s cannot run through an incident: give it a pace", args[0])
	}
	incident, err := lookUp(incidents, "incident", args[2])
	s.name += " incident=" + args[2]
	s.incident = &incident
	s.host.gateway, s.host.spare = true, true // incidents tell these nodes from the providers
	return s, err
}

func lookUp[T any](table map[string]T, kind, name string) (T, error) {
	entry, ok := table[name]
	if !ok {
		return entry, fmt.Errorf("there is no %s %q: want one of %s", kind, name, strings.Join(names(table), ", "))
	}
	return entry, nil
}

func names[T any](table map[string]T) []string { return slices.Sorted(maps.Keys(table)) }

func allows(only []string, name string) bool { return only == nil || slices.Contains(only, name) }

func listScenarios(withIncidents bool) string {
	var lines strings.Builder
	for _, w := range names(workloads) {
		for _, h := range names(hosts) {
			if !withIncidents && workloads[w].calls > 0 && (hosts[h].memory.limit == 0 || canLimitMemory) {
				fmt.Fprintln(&lines, w, h)
			}
		}
		for _, i := range names(incidents) {
			if withIncidents && workloads[w].pace > 0 && allows(workloads[w].only, i) && allows(incidents[i].only, w) {
				fmt.Fprintln(&lines, w, incidentHost, i)
			}
		}
	}
	return lines.String()
}
