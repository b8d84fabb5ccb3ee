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

var (
	printMatrix = flag.Bool("conformance.matrix", false, "print the matrix, in Markdown")
	update      = flag.Bool("update", false, "rewrite "+coverageFile)
)

const coverageFile = "testdata/coverage.txt"

// TestMatrix checks that each scenario has a guarantee and a path. It prints the matrix on request.
func TestMatrix(t *testing.T) {
	for _, s := range scenarios {
		if s.guarantee == "" {
			t.Errorf("%s states no guarantee", s.name)
		}
		if s.cells() == 0 {
			t.Errorf("%s is excluded from every path", s.name)
		}
	}
	if table := matrix(); *printMatrix {
		_, err := os.Stdout.WriteString(table)
		testkit.Must(t, err)
	}
}

// TestCoverage checks that no cell is lost unnoticed, such as to an exclusion whose pattern matches a new scenario.
func TestCoverage(t *testing.T) {
	if *update {
		testkit.Must(t, os.WriteFile(coverageFile, []byte(coverage()), 0o644))
	}
	recorded, err := os.ReadFile(coverageFile)
	testkit.Must(t, err)
	if diff := cmp.Diff(strings.Split(string(recorded), "\n"), strings.Split(coverage(), "\n")); diff != "" {
		t.Errorf("the cells differ from %s; if that is intended, run this test with -update (-recorded +current):\n%s", coverageFile, diff)
	}
}

// TestExclusions checks that each exclusion has a reason, and has not outlived the names that it refers to.
func TestExclusions(t *testing.T) {
	for _, e := range exclusions {
		if e.reason == "" {
			t.Errorf("the exclusion of %q on %q has no reason", e.scenarios, e.on)
		}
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

// cells returns the number of paths on which s runs.
func (s scenario) cells() int {
	return len(slices.DeleteFunc(paths(), func(p path) bool { return !p.runs(s) }))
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

// coverage returns the text of coverageFile, which determines every cell.
func coverage() string {
	var text strings.Builder
	text.WriteString("# Written by TestCoverage with -update.\n\n# Each caller, and the executors and profiles of its paths.\n")
	for _, c := range callers {
		text.WriteString(c.name)
		for _, p := range paths() {
			if p.caller.name == c.name {
				text.WriteString(" " + p.executor + "," + p.profile)
			}
		}
		text.WriteString("\n")
	}
	text.WriteString("\n# Each scenario, the number of its paths, and what it is excluded from.\n")
	for _, s := range scenarios {
		fmt.Fprintf(&text, "%s %d", s.name, s.cells())
		for _, column := range columns() {
			if exclusionOf(s, column) >= 0 {
				text.WriteString(" -" + column)
			}
		}
		text.WriteString("\n")
	}
	return text.String()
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
		cells += s.cells()
	}
	table.WriteString("\n")
	for i, e := range exclusions {
		fmt.Fprintf(&table, "%d. %s\n", i+1, e.reason)
	}
	return fmt.Sprintf("The suite has %d scenarios, %d paths and %d applicable cells.\n\n%s", len(scenarios), len(paths()), cells, &table)
}
