package releasetest_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	testkit.Must(t, err)
	return string(data)
}

// glob returns the files of v that match pattern. No match fails the test, so that a
// moved file cannot disable a check.
func (v *version) glob(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(v.tree, pattern))
	if len(files) == 0 {
		t.Fatalf("no %s in the %s version: %v", pattern, v.name, err)
	}
	return files
}

// find returns the first file of v that matches pattern.
func (v *version) find(t *testing.T, pattern string) string {
	t.Helper()
	return v.glob(t, pattern)[0]
}

// grep returns the submatches of expr in the non-test files of v that match pattern.
func (v *version) grep(t *testing.T, expr, pattern string) []string {
	t.Helper()
	var source strings.Builder
	for _, file := range v.glob(t, pattern) {
		if !strings.HasSuffix(file, "_test.go") {
			source.WriteString(readFile(t, file))
		}
	}
	return submatches(t, expr, source.String())
}

// submatches returns the first group of each match of expr. No match fails the test.
func submatches(t *testing.T, expr, text string) (groups []string) {
	t.Helper()
	for _, match := range regexp.MustCompile(expr).FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	if len(groups) == 0 {
		t.Fatalf("no match for %s in %.500q", expr, text)
	}
	return groups
}

// missing returns the distinct elements of want that are not in got, sorted.
func missing(got, want []string) []string {
	want = slices.Compact(slices.Sorted(slices.Values(want)))
	return slices.DeleteFunc(want, func(s string) bool { return slices.Contains(got, s) })
}
