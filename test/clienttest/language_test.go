package clienttest_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// patience bounds how long a script may run, so that a script that hangs ends.
const patience = 2 * time.Minute

// language runs the scripts in testdata that use one SDK.
type language struct {
	name string
	testkit.Interpreter
}

func inPython(t *testing.T) language { return language{"Python", testkit.Python(t)} }

func inJavaScript(t *testing.T) language { return language{"JavaScript", testkit.NodeJS(t)} }

// eachLanguage runs a subtest for each SDK.
func eachLanguage(t *testing.T, test func(*testing.T, language)) {
	t.Helper()
	t.Run("Python", func(t *testing.T) { test(t, inPython(t)) })
	t.Run("JavaScript", func(t *testing.T) { test(t, inJavaScript(t)) })
}

// script returns the command of a script.
func (l language) script(name string) *exec.Cmd {
	return l.Command(context.Background(), filepath.Join("testdata", name+l.Extension))
}

// run runs a script and returns what it prints.
func (l language) run(t *testing.T, script string, args ...string) string {
	t.Helper()
	return l.Run(t, append([]string{filepath.Join("testdata", script+l.Extension)}, args...)...)
}
