package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestRepository checks one example of each way in which the real tests depend on a file.
func TestRepository(t *testing.T) {
	testkit.Slow(t)
	r, err := load(t.Context(), testkit.Root())
	testkit.Must(t, err)
	for _, c := range []struct{ file, want, not string }{
		{"internal/session/a.go", "access bench mpreggrpc test/api test/chaos test/conformance test/nodecalltest test/releasetest", "codec"},
		{"internal/session/a_test.go", "internal/session", "bench test/api test/releasetest"},
		{"internal/wire/testdata/a.json", "internal/wire test/clienttest test/protocoltest", "test/api"},
		{"cmd/mpreg/a.go", "cmd/mpreg page test/conformance test/hosttest test/releasetest", "test/api"},
		{"cmd/mpreggen/service.tmpl", "cmd/mpreggen examples/service test/exacttest test/releasetest test/servicetest", "test/api"},
		{"page/files/a.mjs", "cmd/mpreg page", "test/api"},
		{"mpregotel/a.go", "dashboards test/integrations/oteltest", "test/api"},
		{"mpreggrpc/a.go", "mpreggrpc test/integrations test/integrations/grpctest", "test/api"},
		{"test/conformance/a_test.go", "test/conformance test/integrations", "test/api"},
		{"test/compare/workloads/a.go", "test/releasetest", "test/api"},
		{"clients/python/mpreg/a.py", "examples/workers test/clienttest test/conformance test/releasetest", "test/api"},
		{"clients/js/src/a.ts", "examples/workers test/clienttest test/conformance test/releasetest", "test/api"},
		{"dashboards/alerts.yml", "dashboards test/oncalltest", "test/api"},
		{"deploy/kubernetes.yaml", "deploy test/hosttest test/memorytest", "test/api"},
		{"docs/protocol/a.md", "internal/wire test/doctest test/layouttest", "test/api test/releasetest"},
	} {
		got := r.plan([]string{c.file}, false).dirs()
		for dir := range strings.FieldsSeq(c.want + " " + c.not) {
			if want := slices.Contains(strings.Fields(c.want), dir); slices.Contains(got, dir) != want {
				t.Errorf("%s selects %s: %t, want %t", c.file, dir, !want, want)
			}
		}
	}
	named := slices.Concat(wholeTree, leftToStages)
	for _, s := range stages {
		named = append(named, s.packages...)
	}
	for _, paths := range indirect {
		named = append(named, paths...)
	}
	for _, name := range named {
		if _, err := os.Stat(testkit.Root(name)); err != nil {
			t.Errorf("a rule names a path that is gone: %v", err)
		}
	}
}

// matches returns the first group of each match in a file of .ci.
func matches(t *testing.T, file, pattern string) (found []string) {
	t.Helper()
	text, err := os.ReadFile(testkit.Root(".ci", file))
	testkit.Must(t, err)
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(string(text), -1) {
		found = append(found, strings.Fields(match[1])...)
	}
	return found
}

// TestNamesOfTheScripts checks that the scripts know each step of a plan, and that a plan can name each slower stage.
func TestNamesOfTheScripts(t *testing.T) {
	for _, tool := range tools {
		if !slices.Contains(matches(t, "lib/install.sh", `^setup_(\w+)\(`), tool.name) {
			t.Errorf("install.sh has no function setup_%s", tool.name)
		}
	}
	for _, l := range linters {
		if !slices.Contains(matches(t, "lib/changed.sh", `^ +(\w+)\) `), l.name) {
			t.Errorf("lint_changed has no case %s", l.name)
		}
	}
	got := []string{"long"} // a plan runs the affected tests of this stage itself
	for _, s := range stages {
		got = append(got, s.name)
	}
	want := matches(t, "run", `^readonly slower_stages=\((.*)\)`)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("a plan can name the stages %q, want %q", got, want)
	}
}
