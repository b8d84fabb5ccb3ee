package conformance_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

var update = flag.Bool("update", false, "rewrite the matrix in README.md")

const matrixMarker = "<!-- The rest of this file is generated. -->\n"

// TestMatrix checks that README.md shows the current scenarios and exclusions.
func TestMatrix(t *testing.T) {
	readme, err := os.ReadFile("README.md")
	testkit.Must(t, err)
	head, got, _ := strings.Cut(string(readme), matrixMarker)
	if *update {
		testkit.Must(t, os.WriteFile("README.md", []byte(head+matrixMarker+matrix()), 0o644))
	} else if diff := cmp.Diff(matrix(), got); diff != "" {
		t.Errorf("README.md is out of date; run this test with -update (-want +got):\n%s", diff)
	}
}

// TestExclusions checks that no exclusion has outlived the names that it refers to.
func TestExclusions(t *testing.T) {
	for _, e := range exclusions {
		for _, pattern := range e.scenarios {
			if !slices.ContainsFunc(scenarios, func(s scenario) bool { return s.matches(pattern) }) {
				t.Errorf("no scenario matches %q", pattern)
			}
		}
		for _, name := range e.on {
			if !slices.Contains(columns(), name) {
				t.Errorf("no caller, executor or profile is named %q", name)
			}
		}
	}
}

func TestShortPathsExist(t *testing.T) {
	for _, name := range shortPaths {
		if !slices.ContainsFunc(paths(), func(p path) bool { return p.String() == name }) {
			t.Errorf("no path is named %q", name)
		}
	}
}

// TestDefaultPaths checks that a run without flags has every pair of a caller and an executor once, and
// every caller and every executor in both profiles.
func TestDefaultPaths(t *testing.T) {
	runs := make(map[[2]string]int)
	for _, p := range paths() {
		if p.byDefault {
			runs[[2]string{p.caller.name, p.executor}]++
			runs[[2]string{p.caller.name, p.profile}]++
			runs[[2]string{p.executor, p.profile}]++
		}
	}
	for _, p := range paths() {
		if n := runs[[2]string{p.caller.name, p.executor}]; n != 1 {
			t.Errorf("%s runs %d times with %s, want once", p.caller.name, n, p.executor)
		}
		for _, name := range []string{p.caller.name, p.executor} {
			if runs[[2]string{name, p.profile}] == 0 {
				t.Errorf("%s never runs in the profile %s", name, p.profile)
			}
		}
	}
}

func (s scenario) matches(pattern string) bool {
	ok, _ := filepath.Match(pattern, s.name)
	return ok
}

// exclusionOf returns the index of the exclusion of s on a caller, executor or profile, or -1.
func exclusionOf(s scenario, column string) int {
	return slices.IndexFunc(exclusions, func(e exclusion) bool {
		return slices.Contains(e.on, column) && slices.ContainsFunc(e.scenarios, s.matches)
	})
}

func columns() []string {
	var names []string
	for _, c := range callers {
		names = append(names, c.name)
	}
	return slices.Concat(names, executors, profiles)
}

func matrix() string {
	var table strings.Builder
	fmt.Fprintf(&table, "| Scenario | Guarantee | %s |\n", strings.Join(columns(), " | "))
	fmt.Fprintf(&table, "|---|---|%s\n", strings.Repeat(":-:|", len(columns())))
	cells := 0
	for _, s := range scenarios {
		fmt.Fprintf(&table, "| `%s` | %s |", s.name, s.guarantee)
		for _, column := range columns() {
			if i := exclusionOf(s, column); i >= 0 {
				fmt.Fprintf(&table, " (%d) |", i+1)
			} else {
				table.WriteString(" ✓ |")
			}
		}
		table.WriteString("\n")
		for _, p := range paths() {
			if p.runs(s) {
				cells++
			}
		}
	}
	table.WriteString("\n")
	for i, e := range exclusions {
		fmt.Fprintf(&table, "%d. %s\n", i+1, e.reason)
	}
	return fmt.Sprintf("\nThe suite has %d scenarios, %d paths and %d applicable cells.\n\n%s", len(scenarios), len(paths()), cells, &table)
}
