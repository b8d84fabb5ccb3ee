package doctest_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestCommandLine runs the command lines that the README shows.
func TestCommandLine(t *testing.T) {
	block := read(t, "README.md").section(t, "From the command line").block(t, "sh")
	start, calls, ok := strings.Cut(block, "\n\n")
	if !ok || !strings.HasPrefix(start, "mpreg serve --port 6747 ") {
		t.Fatalf("does not begin with a node:\n%s", block)
	}
	t.Setenv("MPREG_URL", node(t, install(t), "serve", "--port", "0"))

	command := regexp.MustCompile(`(?ms)^(\w.*?)    # (.*?)$`)
	found := command.FindAllStringSubmatch(calls, -1)
	if len(found) == 0 {
		t.Fatalf("no commands with their results:\n%s", calls)
	}
	for _, match := range found {
		if got := run(t, "sh", "-c", match[1]); compact(t, got) != compact(t, match[2]) {
			t.Errorf("%s\nprints %s, the README says %s", match[1], got, match[2])
		}
	}
}

// TestCurl runs the calls by curl that the README shows.
func TestCurl(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("there is no curl")
	}
	start, calls, _ := strings.Cut(read(t, "README.md").section(t, "With curl").block(t, "sh"), "\n\n")
	program := filepath.Join(t.TempDir(), "program")
	run(t, "go", "build", "-buildvcs=false", "-o", program, filepath.Join(root, strings.Fields(start)[2]))
	t.Chdir(t.TempDir())
	port := testkit.FreePort(t)
	url := "127.0.0.1:" + port
	t.Setenv("MPREG_PORT", port)
	cmd := exec.Command(program)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(os.Interrupt)
		if err := cmd.Wait(); err != nil {
			t.Errorf("%v: %v", cmd, err)
		}
	})
	testkit.Eventually(t, "a node", func() bool { return exec.Command("curl", "-sf", url+"/readyz").Run() == nil })
	for _, match := range regexp.MustCompile(`(?ms)^(\w.*?)    # (.*?)$`).FindAllStringSubmatch(calls, -1) {
		command := strings.ReplaceAll(strings.Replace(match[1], "curl ", "curl -s ", 1), "localhost:6747", url)
		if got := strings.Join(strings.Fields(run(t, "sh", "-c", command)), " "); got != match[2] {
			t.Errorf("%s\nprints %s, the README says %s", match[1], got, match[2])
		}
	}
}

// TestSafeOnNetwork runs the commands that make a cluster safe, as the README shows them.
func TestSafeOnNetwork(t *testing.T) {
	parts := strings.Split(read(t, "README.md").section(t, "Safe on a network").block(t, "sh"), "\n\n")
	if len(parts) != 3 {
		t.Fatalf("want settings, nodes and calls, got %q", parts)
	}
	mpreg := install(t)
	t.Chdir(t.TempDir())
	run(t, "sh", "-c", parts[0])
	first := ""
	for line := range strings.Lines(parts[1]) {
		args := strings.Fields(strings.ReplaceAll(line, "wss://localhost:6747", first))
		if i := slices.Index(args, "#"); i > 0 {
			args = args[:i]
		}
		args[slices.Index(args, "--port")+1] = "0"
		if url := node(t, mpreg, args[1:]...); first == "" {
			first = url
		}
	}
	t.Setenv("MPREG_URL", first)
	testkit.Eventually(t, "three nodes", func() bool { return strings.Count(run(t, "mpreg", "peers"), "wss://") == 3 })
	for line := range strings.Lines(parts[2]) {
		command, want, _ := strings.Cut(line, "#")
		out, _ := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput() // two of them are refused
		if !strings.Contains(string(out), strings.TrimSpace(want)) {
			t.Errorf("%s\nprints %s, the README says %s", command, out, want)
		}
	}
}

// install builds the command line, and returns its path, in a directory of the variable PATH.
func install(t *testing.T) string {
	t.Helper()
	bin := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-race=false", "-buildvcs=false", "-o", bin, "./cmd/mpreg")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Setenv("PATH", bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	return filepath.Join(bin, "mpreg")
}

// node starts a node, and returns its URL.
func node(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		if err := cmd.Wait(); err != nil {
			t.Errorf("%v: %v", cmd, err)
		}
	})
	lines := bufio.NewScanner(out)
	if !lines.Scan() || !strings.HasPrefix(lines.Text(), "ws") {
		t.Fatalf("the first line of its output is %q, want its URL", lines.Text())
	}
	return lines.Text()
}

func compact(t *testing.T, text string) string {
	t.Helper()
	var b bytes.Buffer
	if err := json.Compact(&b, []byte(text)); err != nil {
		t.Fatalf("%v: %q", err, text)
	}
	return b.String()
}
