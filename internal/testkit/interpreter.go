package testkit

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// An Interpreter runs scripts that use the Python or JavaScript SDK.
type Interpreter struct {
	Name      string   // for the names of subtests
	Extension string   // of its scripts, with the dot
	Args      []string // the program and its flags
	Env       []string // added to the environment; later entries win
}

// Root returns the absolute path of a file of the repository.
func Root(elem ...string) string { return filepath.Join(root, filepath.Join(elem...)) }

// root is made absolute before a test changes the directory, because in a binary that was cross-compiled for Windows,
// the paths of the source have no drive.
var root = func() string {
	_, file, _, _ := runtime.Caller(0)
	dir, err := filepath.Abs(filepath.Join(filepath.Dir(file), "..", ".."))
	if err != nil {
		panic(err)
	}
	return dir
}()

// Command returns a command that is killed when ctx is done.
func (i Interpreter) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, i.Args[0], slices.Concat(i.Args[1:], args)...) //nolint:gosec // tests choose the program
	cmd.Env = append(os.Environ(), i.Env...)
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// Run runs a script to its end and returns its standard output. Standard error goes to the test's log.
func (i Interpreter) Run(t testing.TB, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*Patience)
	defer cancel()
	cmd := i.Command(ctx, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%.300s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// With returns i with more environment variables.
func (i Interpreter) With(env ...string) Interpreter {
	i.Env = slices.Concat(i.Env, env)
	return i
}

// Python returns a Python that has websockets and the given modules, and imports mpreg from this
// repository. It prefers the system's, whose packages are the oldest supported ones. Without any, the
// test is skipped, or fails if MPREG_TEST_PYTHON=require.
func Python(t testing.TB, modules ...string) Interpreter {
	t.Helper()
	return findPython(t, "python", withWebsockets(modules), "/usr/bin/python3", "python3", os.Getenv(currentPython))
}

// CurrentPython is like [Python], but prefers the one in MPREG_TEST_CURRENT_PYTHON, which .ci/run sets
// to a Python with current packages, mypy and pip.
func CurrentPython(t testing.TB, modules ...string) Interpreter {
	t.Helper()
	return findPython(t, "current-python", withWebsockets(modules), os.Getenv(currentPython), "python3", "/usr/bin/python3")
}

// BarePython is like [Python] for scripts that need only the standard library.
func BarePython(t testing.TB) Interpreter {
	t.Helper()
	return findPython(t, "bare-python", nil, "/usr/bin/python3", "python3", os.Getenv(currentPython))
}

// RequireModules skips the test if the Python i lacks one of the modules, or fails it if
// MPREG_TEST_PYTHON=require. It lets the tests that do not need them run with the same interpreter.
func (i Interpreter) RequireModules(t testing.TB, modules ...string) {
	t.Helper()
	if !hasModules(i.Args[0], modules) {
		Missing(t, "MPREG_TEST_PYTHON", strings.Join(modules, " and ")+" in "+i.Args[0])
	}
}

func withWebsockets(modules []string) []string { return append([]string{"websockets"}, modules...) }

func hasModules(python string, modules []string) bool {
	const probe = "import importlib.util, sys; sys.exit(not all(map(importlib.util.find_spec, sys.argv[1:])))"
	return succeeds(slices.Concat([]string{python, "-c", probe}, modules))
}

const currentPython = "MPREG_TEST_CURRENT_PYTHON"

func findPython(t testing.TB, name string, modules []string, programs ...string) Interpreter {
	t.Helper()
	SkipIfShort(t, "Python")
	for _, program := range programs {
		if program != "" && hasModules(program, modules) {
			// Bytecode is cached outside the repository, because compiling the SDK slows down every start.
			cache, _ := os.UserCacheDir()
			return Interpreter{name, ".py", []string{program}, []string{
				"PYTHONPATH=" + Root("clients", "python"),
				"PYTHONPYCACHEPREFIX=" + filepath.Join(cache, "mpreg", "pycache"),
				"PYTHONDONTWRITEBYTECODE=",
			}}
		}
	}
	Missing(t, "MPREG_TEST_PYTHON", strings.Join(append([]string{"Python"}, modules...), ", "))
	return Interpreter{}
}

// NodeJS returns a Node.js with a global WebSocket. Without one, the test is skipped, or fails if
// MPREG_TEST_NODE=require.
func NodeJS(t testing.TB) Interpreter {
	t.Helper()
	SkipIfShort(t, "Node.js")
	for _, args := range [][]string{
		{"node"},
		{"node", "--experimental-websocket", "--disable-warning=ExperimentalWarning"},
		{"node", "--import=" + Root("test", "clienttest", "testdata", "ws.mjs")},
	} {
		if succeeds(slices.Concat(args, []string{"--input-type=module", "-e", "WebSocket"})) {
			return Interpreter{"javascript", ".mjs", args, nil}
		}
	}
	Missing(t, "MPREG_TEST_NODE", "Node.js with a WebSocket")
	return Interpreter{}
}

// NodeModules returns the directory that `npm ci` creates in clients/js. Without it, the test is
// skipped, or fails if MPREG_TEST_NPM=require.
func NodeModules(t testing.TB) string {
	t.Helper()
	SkipIfShort(t, "Node.js")
	dir := Root("clients", "js", "node_modules")
	if _, err := os.Stat(dir); err != nil {
		Missing(t, "MPREG_TEST_NPM", "`npm ci` in clients/js")
	}
	return dir
}

var probes sync.Map // command line -> func() bool

// succeeds runs a command once per process.
func succeeds(args []string) bool {
	probe, _ := probes.LoadOrStore(strings.Join(args, "\x00"), sync.OnceValue(func() bool {
		return Interpreter{Args: args}.Command(context.Background()).Run() == nil
	}))
	return probe.(func() bool)() //nolint:forcetypeassert // nothing else is stored
}
