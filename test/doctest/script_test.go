package doctest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	// readmeURL is the URL of the node in the documents.
	readmeURL = "ws://127.0.0.1:6747"

	// patience bounds how long a program may run, so that a program that hangs
	// ends.
	patience = 2 * time.Minute
)

// websockets are commands that succeed if a Python has the package. The
// system's Python comes first, because it has the packages of the distribution.
var websockets = [][]string{{"/usr/bin/python3", "-c", "import websockets"}, {"python3", "-c", "import websockets"}}

// result finds the output of a program in the comment after the statement.
var result = regexp.MustCompile(`(?m)    (?:#|//) (.*)$`)

// TestPython runs the Python programs of the clients guide.
func TestPython(t *testing.T) {
	python := pythonWithClient(t)
	guide := startCurlExample(t, read(t, "docs/guides/clients.md"))
	for _, heading := range []string{"Python", "Raw websockets"} {
		wantOutput(t, guide.section(t, heading).block(t, "python"), python)
	}
}

// TestJavaScript runs the JavaScript programs of the clients guide, including the browser's, in Node.js.
func TestJavaScript(t *testing.T) {
	nodejs, resolve := nodeWithClient(t)
	guide := startCurlExample(t, read(t, "docs/guides/clients.md"))
	for _, heading := range []string{"JavaScript", "Browsers"} {
		wantOutput(t, resolve(guide.section(t, heading).block(t, "js")), nodejs)
	}
}

// TestGuideWorkers runs the workers of the workers guide and calls them as it shows.
func TestGuideWorkers(t *testing.T) {
	guide := read(t, "docs/guides/workers.md")
	install(t)
	try := func(t *testing.T, section document, command []string) {
		server := testkit.Serve(t, mpreg.Config{})
		t.Setenv("MPREG_URL", server.URL())
		worker := exec.CommandContext(t.Context(), command[0], command[1:]...)
		worker.Stderr = t.Output()
		testkit.Must(t, worker.Start())
		t.Cleanup(func() { _ = worker.Wait() }) // the test's context kills it
		testkit.Eventually(t, "the worker's registration", func() bool { return server.Status().Functions > 0 })
		session(t, section)
	}
	t.Run("Python", func(t *testing.T) {
		section := guide.section(t, "Python")
		try(t, section, append(pythonWithClient(t), section.block(t, "python")))
	})
	t.Run("JavaScript", func(t *testing.T) {
		section := guide.section(t, "JavaScript")
		nodejs, resolve := nodeWithClient(t)
		try(t, section, append(nodejs, resolve(section.block(t, "js"))))
	})
}

// TestSupervisedWorker has a node supervise the Python worker of the workers guide.
func TestSupervisedWorker(t *testing.T) {
	python, err := exec.LookPath(pythonWithClient(t)[0])
	testkit.Must(t, err)
	t.Setenv("PATH", filepath.Dir(python)+string(os.PathListSeparator)+os.Getenv("PATH"))
	script := read(t, "docs/guides/workers.md").section(t, "Python").block(t, "python")
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile("worker.py", []byte(script), 0o600))
	server := testkit.NewServer(t, mpreg.Config{})
	testkit.Must(t, superviseWorkers(server))
	testkit.Run(t, server)

	client := server.Client().With(mpreg.At("gpu", "zone=a"), mpreg.WaitForRoute(), mpreg.Timeout(patience))
	got, err := mpreg.Call[[]int](t.Context(), client, "predict", [][]int{{1, 2}})
	if err != nil || !slices.Equal(got, []int{3}) {
		t.Errorf("predict = %v, %v, want [3]", got, err)
	}
}

// pythonWithClient returns a command that runs a Python script, which may import mpreg.
func pythonWithClient(t *testing.T) []string {
	t.Helper()
	clients, err := filepath.Abs(filepath.Join(root, "clients", "python"))
	testkit.Must(t, err)
	t.Setenv("PYTHONPATH", clients)
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	return interpreter(t, "PYTHON", websockets...)
}

// nodeWithClient returns a command that runs a JavaScript module, and a function that points the imports of
// a module at the client in this repository.
func nodeWithClient(t *testing.T) (command []string, resolve func(script string) string) {
	t.Helper()
	client, err := filepath.Abs(filepath.Join(root, "clients", "js", "mpreg.mjs"))
	testkit.Must(t, err)
	socket, err := filepath.Abs(filepath.Join(root, "test", "clienttest", "testdata", "ws.mjs"))
	testkit.Must(t, err)
	command = interpreter(t, "NODE",
		[]string{"node", "--experimental-websocket", "--no-warnings", "--input-type=module", "-e", "WebSocket"},
		[]string{"node", "--input-type=module", "-e", "import " + strconv.Quote(socket)})
	imports := strings.NewReplacer(`"./mpreg.mjs"`, strconv.Quote(client), `"mpreg"`, strconv.Quote(client))
	return command, func(script string) string {
		if len(command) == 3 {
			script = "import " + strconv.Quote(socket) + "\n" + script
		}
		return imports.Replace(script)
	}
}

// interpreter returns the first of these commands that succeeds, without its
// last argument, which is the script. If none succeeds, the test is skipped,
// unless the language is required.
func interpreter(t *testing.T, language string, probes ...[]string) []string {
	t.Helper()
	for _, probe := range probes {
		if exec.CommandContext(t.Context(), probe[0], probe[1:]...).Run() == nil {
			return slices.Clip(probe[:len(probe)-1])
		}
	}
	if os.Getenv("MPREG_TEST_"+language) == "require" {
		t.Fatalf("MPREG_TEST_%s=require wants one of %q to succeed", language, probes)
	}
	t.Skipf("none of %q succeeds", probes)
	return nil
}

// wantOutput runs a script and compares what it prints with its trailing comments.
func wantOutput(t *testing.T, script string, command []string) {
	t.Helper()
	var want strings.Builder
	for _, match := range result.FindAllStringSubmatch(script, -1) {
		want.WriteString(match[1])
	}
	if want.Len() == 0 {
		t.Fatalf("no comment says what the script prints:\n%s", script)
	}
	got := run(t, command[0], append(command[1:], script)...)
	if diff := cmp.Diff(spaceless(want.String()), spaceless(got)); diff != "" {
		t.Errorf("output (-comments +printed):\n%s", diff)
	}
}

// run runs a program to its end, and returns its output.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = 10 * time.Second
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		_ = errors.As(err, &exit)
		t.Fatalf("%v: %v\n%s%s", cmd, err, out, exit.Stderr)
	}
	return string(out)
}

func spaceless(text string) string { return strings.Join(strings.Fields(text), "") }
