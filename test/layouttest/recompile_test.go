package layouttest_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestTestsShareTheLibrary checks that no test makes Go compile other packages of the library again. That happens
// if a package has tests inside it, and any of its tests imports a package that depends on it.
func TestTestsShareTheLibrary(t *testing.T) {
	testkit.Slow(t)
	const format = `{{if and .ForTest .DepOnly}}{{.ImportPath}}{{"\n"}}{{end}}`
	copies := make(map[string]int)
	for line := range strings.Lines(output(t, "go", "list", "-C", "../..", "-test", "-deps", "-f", format, "./...")) {
		copied, test, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !isTestHelper(copied) {
			copies[test]++
		}
	}
	for test, n := range copies {
		t.Errorf("%s compiles %d packages again: move its tests that import nodetest or mpreg to a suite in test/", test, n)
	}
}

// TestOnlyTestsUseHelpers checks that no program links a test helper.
func TestOnlyTestsUseHelpers(t *testing.T) {
	for line := range strings.Lines(output(t, "go", "list", "-C", "../..", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "./...")) {
		paths := strings.Fields(line)
		for _, imported := range paths[1:] {
			if isTestHelper(imported) && !isTestHelper(paths[0]) {
				t.Errorf("%s imports %s, which only _test.go files may", paths[0], imported)
			}
		}
	}
}

func isTestHelper(path string) bool {
	name := shortName(path)
	return name == "engine/enginetest" || name == "testkit" || strings.HasPrefix(name, "testkit/")
}
