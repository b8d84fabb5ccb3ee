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

// testFiles returns the text of the Go test files of all modules, by their path in the repository. It omits
// mpreggrpc, whose tests also run against an older commit of this module, and so cannot use package testkit.
func testFiles(t *testing.T) map[string]string {
	t.Helper()
	tree := os.DirFS(testkit.Root())
	files := make(map[string]string)
	testkit.Must(t, fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		base := path.Base(name)
		if entry.IsDir() && (base[0] == '.' || base == "testdata" || base == "node_modules" || name == "mpreggrpc") {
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

// TestTestsIgnoreEnvironment checks that every package whose tests can start a node or read its settings hides the
// user's own. Otherwise a test node could join the cluster in MPREG_PEERS.
func TestTestsIgnoreEnvironment(t *testing.T) {
	startsNodes := regexp.MustCompile(`\b(mpreg\.(Serve|NewServer)|mpregtest\.New\w*|nodetest\.\w+|\w*FromEnv|LookupEnv)\(`)
	files := testFiles(t)
	isolated := make(map[string]bool)
	for name, text := range files {
		if strings.Contains(text, "testkit.Main(m") || strings.Contains(text, "testkit.IsolateEnvironment()") {
			isolated[path.Dir(name)] = true
		}
	}
	for name, text := range files {
		if !isolated[path.Dir(name)] && startsNodes.MatchString(text) {
			t.Errorf("%s sees the user's settings: give its package a TestMain that calls testkit.Main", name)
		}
	}
}
