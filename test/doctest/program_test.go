package doctest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// programPages show complete programs, in the order in which a reader follows them.
var programPages = []string{"README.md", "docs/getting-started/one-node.md"}

// programHeader matches the start of a complete program, whose first line names its file.
var programHeader = regexp.MustCompile(`^// (\w+/main\.go)\npackage main\n`)

// TestQuickStart follows the README and then the first tutorial: it creates a module next to a clone, runs
// the server, and calls it with the client program and from the shell.
func TestQuickStart(t *testing.T) {
	var both document // so that the pages get the same ports
	for _, name := range programPages {
		both = document{both.name + " " + name, both.text + read(t, name).text}
	}
	sums := read(t, "go.sum").text
	install(t)
	parent := besideClone(t)
	both = onFreePorts(t, both, "ws")
	quickStart := both.section(t, "Quick start")
	steps := quickStart.blocks("sh")
	if len(steps) != 2 || steps[1] != "go mod tidy\ngo run ./server" {
		t.Fatalf("want one block that creates the module and one that starts the server, got %q", steps)
	}

	// The clone is a symbolic link, so its ".." is not parent. A sibling directory stands in for it.
	t.Chdir(parent)
	run(t, "sh", "-ec", "mkdir sibling; cd sibling; "+steps[0])
	t.Chdir("hello")
	// go mod tidy would download the test dependencies of imported packages. This works offline.
	testkit.Must(t, os.WriteFile("go.sum", []byte(sums), 0o600))
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -mod=mod")
	bypassSymlink(t)
	for _, block := range both.blocks("go") {
		if match := programHeader.FindStringSubmatch(block); match != nil {
			testkit.Must(t, os.MkdirAll(filepath.Dir(match[1]), 0o700))
			testkit.Must(t, os.WriteFile(match[1], []byte(block), 0o600))
		}
	}
	run(t, "go", "build", "-ldflags=-s", "-o", "bin/", "./...")
	start := func(line string) (stop func()) { // go run does not forward signals
		return terminal(t, strings.Replace(line, "go run ./", "bin/", 1), os.Interrupt)
	}

	fromShell := both.section(t, "Call the node from the shell")
	stop := start(fromShell.block(t, "sh"))
	awaitNode(t, os.Getenv("MPREG_URL"))
	session(t, quickStart)
	session(t, fromShell)
	stop()

	configured := both.section(t, "Configure the node")
	start(configured.block(t, "sh"))
	awaitNode(t, regexp.MustCompile(`ws://\S+`).FindString(configured.block(t, "console")))
	session(t, configured)
	session(t, both.section(t, "Run a node inside your program"))
}

// bypassSymlink checks that the current module points to the clone, and then points it there by the clone's
// own path. Go's build cache is keyed by path, so it would compile the library again through the link.
func bypassSymlink(t *testing.T) {
	t.Helper()
	const module = "github.com/mpreg/mpreg"
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
	testkit.Must(t, err)
	got, err := os.Readlink(strings.TrimSpace(string(dir)))
	testkit.Must(t, err)
	run(t, "go", "mod", "edit", "-replace="+module+"="+got)
}
