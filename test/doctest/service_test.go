package doctest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// terminals runs each line of a block in the background, as if in a terminal of its own. When the test ends,
// each has to stop well.
func terminals(t *testing.T, block string) {
	t.Helper()
	for line := range strings.Lines(block) {
		cmd := exec.Command("sh", "-c", "exec env "+line)
		var log strings.Builder
		cmd.Stderr = &log
		testkit.Must(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Signal(syscall.SIGTERM)
			if err := cmd.Wait(); err != nil {
				t.Errorf("%s: %v\n%s", line, err, &log)
			}
		})
	}
}

// freePorts replaces the ports of the documents by ports on which nothing listens.
func freePorts(t *testing.T) *strings.Replacer {
	t.Helper()
	var pairs []string
	for _, port := range []string{"6747", "6748", "6749"} {
		pairs = append(pairs, port, testkit.FreePort(t))
	}
	return strings.NewReplacer(pairs...)
}

// prints runs each line of a block. Its comment has to be a part of its output.
func prints(t *testing.T, block string) {
	t.Helper()
	for line := range strings.Lines(block) {
		command, want, _ := strings.Cut(line, "#")
		if _, err := exec.LookPath("curl"); err != nil && strings.HasPrefix(command, "curl") {
			continue
		}
		if got := run(t, "sh", "-c", command); !strings.Contains(got, strings.TrimSpace(want)) {
			t.Errorf("%s\nprints %s, the document says %s", command, got, want)
		}
	}
}

// TestService follows the README of examples/service.
func TestService(t *testing.T) {
	d, home := read(t, "examples/service/README.md"), t.TempDir()
	clone, err := filepath.Abs(root)
	testkit.Must(t, err)
	testkit.Must(t, os.Symlink(clone, filepath.Join(home, "mpreg")))
	run(t, "go", "build", "-C", clone, "-buildvcs=false", "-o", home+"/shop/", "./cmd/mpreg", "./examples/service")
	t.Chdir(home + "/shop")
	ports := freePorts(t)
	t.Setenv("MPREG_URL", ports.Replace("wss://localhost:6747"))
	section := d.section(t, "Run it")
	parts := strings.Split(ports.Replace(section.block(t, "sh")), "\n\n")
	run(t, "sh", "-c", parts[0])
	terminals(t, parts[1])
	if got, want := run(t, "sh", "-c", parts[2]), section.block(t, "text"); strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("the tour prints\n%s\nthe README says\n%s", got, want)
	}
	prints(t, ports.Replace(d.section(t, "Look at it").block(t, "sh")))
}

// TestFirstCluster follows the README to a cluster of three.
func TestFirstCluster(t *testing.T) {
	program := filepath.Join(t.TempDir(), "program")
	run(t, "go", "build", "-C", root, "-buildvcs=false", "-o", program, "./examples/curl")
	install(t)
	ports := freePorts(t)
	nodes, calls, _ := strings.Cut(ports.Replace(read(t, "README.md").section(t, "A cluster in five minutes").block(t, "sh")), "\n\n")
	t.Chdir(t.TempDir())
	t.Setenv("MPREG_URL", ports.Replace("ws://127.0.0.1:6747"))
	terminals(t, strings.Replace(nodes, "go run ./examples/curl", program, 1))
	testkit.Eventually(t, "the second node knows the third", func() bool {
		out, _ := exec.Command("mpreg", "functions", "--node", "b").Output()
		first, _ := exec.Command("mpreg", "functions").Output()
		return strings.Contains(string(out), "predict") && strings.Contains(string(first), "predict")
	})
	prints(t, calls)
}
