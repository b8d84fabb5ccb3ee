package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestRowsOfTheGuide(t *testing.T) {
	page := strings.ReplaceAll(`
| You changed | Run with '-short' | Then, in full |
|---|---|---|
| The root package, 'internal/a' | 'test/api' | 'test/chaos' |
| 'internal/a/b' | | '.ci/run grpc', 'b' for metrics |

| 'other' | 'table' | |
`, "'", "`")
	for _, c := range []struct {
		dir    string
		short  bool
		want   []string
		listed bool
	}{
		{".", true, []string{"test/api"}, true},
		{"internal/a/nested", true, []string{"test/api"}, true},
		{"internal/a", false, []string{"test/api", "test/chaos"}, true},
		{"internal/a/b", true, nil, true},
		{"internal/a/b", false, []string{"b"}, true},
		{"other", true, nil, false},
	} {
		if got, listed := parseGuide(page, c.short).row(c.dir); !slices.Equal(got, c.want) || listed != c.listed {
			t.Errorf("%s, short %t: got %q, %t; want %q, %t", c.dir, c.short, got, listed, c.want, c.listed)
		}
	}
}

// After a change of the table's form, or of a suite's name, the command would run other tests without a word.
func TestRealGuideNamesSuites(t *testing.T) {
	page, err := os.ReadFile(testkit.Root(guidePage))
	testkit.Must(t, err)
	table := parseGuide(string(page), false)
	for _, dir := range []string{".", "internal/session"} {
		if suites, _ := table.row(dir); !slices.Contains(suites, "test/api") {
			t.Errorf("%s gives %s the suites %q, want test/api among them", guidePage, dir, suites)
		}
	}
	for dir, suites := range table {
		for _, name := range append(suites, dir) {
			if _, err := os.Stat(testkit.Root(name)); err != nil {
				t.Errorf("%s, in the row of %s: %v", guidePage, dir, err)
			}
		}
	}
}
