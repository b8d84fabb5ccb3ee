package doctest_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// onFreePorts returns d with its ports replaced by free ones. It also sets MPREG_PORT and MPREG_URL, so that
// commands that rely on the default port use its replacement.
func onFreePorts(t *testing.T, d document, scheme string) document {
	t.Helper()
	first := testkit.FreePort(t)
	t.Setenv("MPREG_PORT", first)
	t.Setenv("MPREG_URL", scheme+"://127.0.0.1:"+first)
	d.text = strings.NewReplacer("6747", first, "6748", testkit.FreePort(t), "6749", testkit.FreePort(t)).Replace(d.text)
	return d
}

// build compiles a program of the repository and returns its path. The go command links it only once,
// because it finds the file up to date afterwards.
func build(t *testing.T, pkg string) string {
	t.Helper()
	testkit.SkipIfShort(t, "builds of the manual's programs")
	name := filepath.Base(pkg)
	program := filepath.Join(binaryDir, name, name) // alone in its directory, which install adds to PATH
	run(t, "go", "build", "-C", testkit.Root(), "-race=false", "-buildvcs=false", "-ldflags=-s", "-o", program, pkg)
	return program
}

// install builds the mpreg command and adds it to PATH.
func install(t *testing.T) {
	t.Helper()
	t.Setenv("PATH", filepath.Dir(build(t, "./cmd/mpreg"))+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// besideClone returns the directory that contains the clone in the manual's instructions.
func besideClone(t *testing.T) string {
	t.Helper()
	clone, err := filepath.Abs(root)
	testkit.Must(t, err)
	parent := t.TempDir()
	testkit.Must(t, os.Symlink(clone, filepath.Join(parent, "mpreg")))
	return parent
}

// terminal runs a command line in the background. The returned function, which also runs when the test ends,
// sends it a signal and requires a clean exit.
func terminal(t *testing.T, line string, signal os.Signal) (stop func()) {
	t.Helper()
	cmd := exec.Command("sh", "-c", "exec env "+line)
	var log strings.Builder
	cmd.Stderr = &log
	testkit.Must(t, cmd.Start())
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(signal)
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v\n%s", line, err, &log)
		}
	})
	t.Cleanup(stop)
	return stop
}

// terminals calls terminal for each line of a block.
func terminals(t *testing.T, block string, signal os.Signal) (stops []func()) {
	t.Helper()
	for line := range strings.Lines(block) {
		stops = append(stops, terminal(t, line, signal))
	}
	return stops
}

// awaitCommand repeats a command line until it succeeds.
func awaitCommand(t *testing.T, line string) {
	t.Helper()
	testkit.Eventually(t, line, func() bool { return exec.CommandContext(t.Context(), "sh", "-c", line).Run() == nil })
}

// session runs the commands in the console blocks of d and checks their output.
func session(t *testing.T, d document) {
	t.Helper()
	blocks := d.blocks("console")
	if len(blocks) == 0 {
		t.Fatalf("%s has no console block", d.name)
	}
	steps := strings.Split("\n"+strings.Join(blocks, "\n"), "\n$ ")
	if steps[0] != "" {
		t.Fatalf("%s has output without a command: %s", d.name, steps[0])
	}
	for _, step := range steps[1:] {
		command, want, _ := strings.Cut(strings.ReplaceAll(step, "\n> ", " "), "\n")
		if _, err := exec.LookPath("curl"); err != nil && strings.HasPrefix(command, "curl ") {
			t.Logf("skipped, because curl is not installed: %s", command)
			continue
		}
		wantCommand(t, command, want)
	}
}

// wantCommand runs a command line and compares its standard output with want, in which "..." matches any
// text. If want starts with "error:", the command must fail instead, and want is its standard error.
func wantCommand(t *testing.T, command, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, patience
	err := cmd.Run()

	got, wantFailure := stdout.String(), strings.HasPrefix(want, "error:")
	if wantFailure {
		got = stderr.String()
	}
	squeeze := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	parts := strings.Split(want, "...")
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(squeeze(part))
	}
	if (err != nil) != wantFailure || !regexp.MustCompile("^"+strings.Join(parts, ".*")+"$").MatchString(squeeze(got)) {
		t.Errorf("$ %s\n%s%s(error: %v)\nthe manual shows:\n%s", command, &stdout, &stderr, err, want)
	}
}

// startCurlExample starts the node that d tells its reader to run, and returns d with that node's port.
func startCurlExample(t *testing.T, d document) document {
	t.Helper()
	if !strings.Contains(d.text, "go run ./examples/curl") {
		t.Fatalf("%s does not start examples/curl", d.name)
	}
	program := build(t, "./examples/curl")
	d = onFreePorts(t, d, "ws")
	terminal(t, program, os.Interrupt)
	awaitNode(t, os.Getenv("MPREG_URL"))
	return d
}

// awaitNode waits until the node at url accepts connections.
func awaitNode(t *testing.T, url string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client := nodetest.Connect(t, url)
	defer client.Close()
	testkit.Must(t, client.Ready(ctx))
}
