package doctest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// programPages show complete programs, in the order in which a reader follows them.
var programPages = []string{"README.md", "docs/getting-started/one-node.md", "docs/getting-started/shards.md"}

// programHeader matches the start of a complete program, whose first line names its file.
var programHeader = regexp.MustCompile(`^// (\w+/main\.go)\npackage main\n`)

// TestPrograms follows the README and the tutorials that continue from it, in one module.
func TestPrograms(t *testing.T) {
	var pages document // so that they get the same ports
	for _, name := range programPages {
		pages = document{pages.name + " " + name, pages.text + read(t, name).text}
	}
	install(t)
	pages = onFreePorts(t, pages, "ws")
	createModule(t, pages)
	t.Run("one node", func(t *testing.T) { followOneNode(t, pages) })
	t.Run("shards", func(t *testing.T) { followShards(t, pages) })
}

// createModule creates the quick start's module next to a clone, enters it, and builds the programs of pages.
func createModule(t *testing.T, pages document) {
	t.Helper()
	steps := pages.section(t, "Quick start").blocks("sh")
	if len(steps) != 2 || steps[1] != "go mod tidy\ngo run ./server" {
		t.Fatalf("want one block that creates the module and one that starts the server, got %q", steps)
	}
	enterModule(t, steps[0], "hello")
	for _, block := range pages.blocks("go") {
		if match := programHeader.FindStringSubmatch(block); match != nil {
			testkit.Must(t, os.MkdirAll(filepath.Dir(match[1]), 0o700))
			testkit.Must(t, os.WriteFile(match[1], []byte(block), 0o600))
		}
	}
	run(t, "go", "build", "-ldflags=-s", "-o", "bin/", "./...")
}

// enterModule runs the commands that create the module name next to a clone, and enters it.
func enterModule(t *testing.T, commands, name string) {
	t.Helper()
	sums := read(t, "go.sum").text

	// The clone is a symbolic link, so its ".." is not the directory that holds it. A sibling directory stands in for it.
	t.Chdir(besideClone(t))
	run(t, "sh", "-ec", "mkdir sibling; cd sibling; "+commands)
	t.Chdir(name)
	// go mod tidy would download the test dependencies of imported packages. This works offline.
	testkit.Must(t, os.WriteFile("go.sum", []byte(sums), 0o600))
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -mod=mod")
	bypassSymlink(t)
}

// built replaces go run, which does not forward signals, with the programs that createModule has built.
func built(commands string) string { return strings.ReplaceAll(commands, "go run ./", "bin/") }

// followOneNode runs the server, and calls it with the client program and from the shell.
func followOneNode(t *testing.T, pages document) {
	fromShell := pages.section(t, "Call the node from the shell")
	stop := terminal(t, built(fromShell.block(t, "sh")), syscall.SIGTERM)
	awaitNode(t, os.Getenv("MPREG_URL"))
	session(t, pages.section(t, "Quick start"))
	session(t, fromShell)
	stop()

	configured := pages.section(t, "Configure the node")
	terminal(t, built(configured.block(t, "sh")), os.Interrupt)
	awaitNode(t, regexp.MustCompile(`ws://\S+`).FindString(configured.block(t, "console")))
	session(t, configured)
	session(t, pages.section(t, "Run a node inside your program"))
}

// followShards searches three shards, stops one, and starts it again.
func followShards(t *testing.T, pages document) {
	pages.text = built(pages.text)
	start := pages.section(t, "Start three shards")
	session(t, start)
	stops := terminals(t, start.block(t, "sh"), os.Interrupt)
	awaitCommand(t, "mpreg call search x --loc shard=1 && mpreg call search x --loc shard=2")
	session(t, pages.section(t, "Call the shards"))
	session(t, pages.section(t, "Search and merge in one request"))

	stops[2]()
	session(t, pages.section(t, "Stop a shard"))

	back := pages.section(t, "Bring it back")
	terminal(t, back.block(t, "sh"), os.Interrupt)
	awaitCommand(t, "mpreg call search x --loc shard=2")
	session(t, back)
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
