package layouttest_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// testFiles returns the text of the Go test files of all modules, by their path in the repository.
func testFiles(t *testing.T) map[string]string {
	t.Helper()
	tree := os.DirFS(testkit.Root())
	files := make(map[string]string)
	testkit.Must(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		base := path.Base(name)
		if entry.IsDir() && (base[0] == '.' || base == "testdata" || base == "node_modules") {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, "_test.go") {
			return nil
		}
		text, err := fs.ReadFile(tree, name)
		files[name] = string(text)
		return err
	}))
	return files
}

// TestTestsDoNotSleep finds the form of sleep that the linter does not: a receive from a timer outside a select.
func TestTestsDoNotSleep(t *testing.T) {
	sleep := regexp.MustCompile(`(^\s*|[{;] )<-time\.After\(`)
	for name, text := range testFiles(t) {
		for i, line := range strings.Split(text, "\n") {
			if strings.Contains(line, "After(") && sleep.MatchString(line) {
				t.Errorf("%s:%d sleeps: wait with testkit.Eventually, or use testkit.Pass in a synctest bubble", name, i+1)
			}
		}
	}
}
