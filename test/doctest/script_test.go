package doctest_test

import (
	"bytes"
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

// TestPython runs the Python clients that the README shows: one with the client of this repository, and
// one without.
func TestPython(t *testing.T) {
	python := interpreter(t, "PYTHON", websockets...)
	clients, err := filepath.Abs(filepath.Join(root, "clients", "python"))
	testkit.Must(t, err)
	t.Setenv("PYTHONPATH", clients)
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	scripts := read(t, "README.md").section(t, "From Python").blocks("python")
	if len(scripts) != 2 {
		t.Fatalf("the README has %d clients", len(scripts))
	}
	for _, script := range scripts {
		wantOutput(t, script, python)
	}
}

// TestWorker runs the worker that docs/protocol/json.md shows, and calls it.
func TestWorker(t *testing.T) {
	python := interpreter(t, "PYTHON", websockets...)
	server := testkit.Serve(t, mpreg.Config{})
	script := read(t, "docs/protocol/json.md").section(t, "A worker in Python").block(t, "python")
	if !strings.Contains(script, readmeURL) {
		t.Fatalf("does not connect to %s:\n%s", readmeURL, script)
	}
	script = strings.ReplaceAll(script, readmeURL, server.URL())
	worker := exec.CommandContext(t.Context(), python[0], append(python[1:], script)...)
	var stderr bytes.Buffer
	worker.Stderr = &stderr
	testkit.Must(t, worker.Start())
	defer func() {
		_ = worker.Process.Kill()
		_ = worker.Wait()
		if t.Failed() {
			t.Logf("the worker wrote: %s", &stderr)
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	call := server.Client().With(mpreg.At("python"), mpreg.WaitForRoute())
	got, err := mpreg.Call[string](ctx, call, "shout", "hi")
	if err != nil || got != "HI" {
		t.Errorf(`shout("hi") is %q, %v`, got, err)
	}
	if _, err := call.Call(ctx, "shout", 1); !errors.Is(err, mpreg.Failed) {
		t.Errorf("shout(1): %v, want failed", err)
	}
}

// TestBrowser runs the browser code that the README shows, in Node.
func TestBrowser(t *testing.T) {
	client, err := filepath.Abs(filepath.Join(root, "clients", "js", "mpreg.mjs"))
	testkit.Must(t, err)
	socket, err := filepath.Abs(filepath.Join(root, "test", "clienttest", "testdata", "ws.mjs"))
	testkit.Must(t, err)
	node := interpreter(t, "NODE",
		[]string{"node", "--experimental-websocket", "--no-warnings", "--input-type=module", "-e", "WebSocket"},
		[]string{"node", "--input-type=module", "-e", "import " + strconv.Quote(socket)})
	script := read(t, "README.md").section(t, "From a browser").block(t, "js")
	script = strings.Replace(script, `"./mpreg.mjs"    // in clients/js`, strconv.Quote(client), 1)
	if len(node) == 3 {
		script = "import " + strconv.Quote(socket) + "\n" + script
	}
	wantOutput(t, script, node)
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

// wantOutput runs a script on a node, and compares what it prints with its comment.
func wantOutput(t *testing.T, script string, command []string) {
	t.Helper()
	server := testkit.Serve(t, mpreg.Config{})
	match := result.FindStringSubmatch(script)
	if match == nil || !strings.Contains(script, readmeURL) {
		t.Fatalf("does not say what it prints, or does not connect to %s:\n%s", readmeURL, script)
	}
	script = strings.ReplaceAll(script, readmeURL, server.URL())
	got := run(t, command[0], append(command[1:], script)...)
	if diff := cmp.Diff(spaceless(match[1]), spaceless(got)); diff != "" {
		t.Errorf("output (-comment +printed):\n%s", diff)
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
