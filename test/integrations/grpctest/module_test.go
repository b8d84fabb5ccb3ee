package grpctest_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	mainModule    = "github.com/mpreg/mpreg"
	adapterModule = mainModule + "/mpreggrpc"
	grpcModule    = "google.golang.org/grpc"

	// oldestGRPC is the version that importers of mpreggrpc may stay on.
	oldestGRPC = "v1.86.0"
)

func TestMainModuleNeedsNoGRPC(t *testing.T) {
	for line := range strings.Lines(shell{dir: testkit.Root()}.run(t, "go", "mod", "graph")) {
		if strings.Contains(line, grpcModule) {
			t.Errorf("the module graph has the edge %s", line)
		}
	}
}

// TestImport builds the example as another module, which gets mpreggrpc and mpreg from a git URL. It sees no replace
// directive, and so uses the commit of mpreg that mpreggrpc/go.mod pins.
func TestImport(t *testing.T) {
	testkit.Program(t, "MPREG_TEST_HISTORY", "git")
	env := publish(t)
	want, err := os.ReadFile(testkit.Root("mpreggrpc", "example", "testdata", "output.txt"))
	testkit.Must(t, err)
	runExample := func(t *testing.T, program shell, grpcVersion string) {
		if diff := cmp.Diff(string(want), program.build(t, "run", ".")); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		if got := program.version(t, grpcModule); got != grpcVersion {
			t.Errorf("the program has gRPC %s, want %s", got, grpcVersion)
		}
	}

	t.Run("oldest gRPC", func(t *testing.T) { runExample(t, newProgram(t, env), oldestGRPC) })
	t.Run("newest gRPC", func(t *testing.T) {
		program := newProgram(t, env)
		var here shell
		// With this module's versions of its dependencies too, gRPC is already compiled.
		for _, module := range []string{grpcModule, "google.golang.org/protobuf", "google.golang.org/genproto/googleapis/rpc"} {
			program.run(t, "go", "mod", "edit", "-require", module+"@"+here.version(t, module))
		}
		runExample(t, program, here.version(t, grpcModule))
		program.build(t, "test", "-count=1", adapterModule) // fails if the pinned commit lacks a behavior that it needs
	})
}

// publish creates a repository with the history of this clone, whose branch main has the working tree's mpreggrpc.
// It returns the environment in which the go command uses that repository in place of GitHub.
func publish(t *testing.T) (env []string) {
	t.Helper()
	history, err := output(exec.Command(testkit.Root(".ci", "unpack"), "--history"))
	if err != nil {
		testkit.Missing(t, "MPREG_TEST_HISTORY", fmt.Sprintf("the git history (%v)", err))
	}
	objects, head, _ := strings.Cut(strings.TrimSpace(history), "\n")

	dir := t.TempDir()
	repository := filepath.Join(dir, "mpreg.git")
	config := filepath.Join(dir, "config")
	env = []string{"GOPRIVATE=" + mainModule, "GIT_CONFIG_GLOBAL=" + config, "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file"}
	git := shell{dir: dir, env: env}
	git.run(t, "git", "config", "--global", "url.file://"+repository+".insteadOf", "https://"+mainModule)
	git.run(t, "git", "config", "--global", "user.name", "test")
	git.run(t, "git", "config", "--global", "user.email", "test@example.com")
	git.run(t, "git", "init", "--bare", "--initial-branch=main", repository)
	testkit.Must(t, os.WriteFile(filepath.Join(repository, "objects", "info", "alternates"), []byte(objects), 0o600))

	git = shell{dir: testkit.Root(), env: append(slices.Clip(env), "GIT_DIR="+repository, "GIT_WORK_TREE="+testkit.Root())}
	wantUsablePin(t, git, head)
	// With a fixed date, the same source is the same version, which the module cache and the build cache keep once.
	date := strings.TrimSpace(git.run(t, "git", "show", "--no-patch", "--format=%cI", head))
	git.env = append(git.env, "GIT_AUTHOR_DATE="+date, "GIT_COMMITTER_DATE="+date)
	git.run(t, "git", "reset", "--quiet", head)
	git.run(t, "git", "add", "mpreggrpc")
	git.run(t, "git", "commit", "--allow-empty", "--message=working tree")
	return env
}

// wantUsablePin fails if "go get" cannot install both modules at the commit head.
func wantUsablePin(t *testing.T, git shell, head string) {
	t.Helper()
	pin := shell{dir: testkit.Root("mpreggrpc")}.version(t, mainModule)
	revision := pin[strings.LastIndex(pin, "-")+1:] // the hash of a pseudo-version

	// A rebase may have dropped the commit, which the module cache would hide.
	if _, err := output(git.command(t, "git", "merge-base", "--is-ancestor", revision, head)); err != nil {
		t.Fatalf("mpreggrpc/go.mod requires mpreg %s, which is not in the history; docs/internals/maintaining.md tells how to move it: %v", pin, err)
	}

	// Go orders untagged commits by their second and then by their hash, not by their ancestry.
	sortKey := func(commit string) string { return git.run(t, "git", "show", "--no-patch", "--format=%ct %H", commit) }
	if isUntagged := revision != pin; isUntagged && sortKey(revision) > sortKey(head) {
		t.Fatalf("mpreggrpc/go.mod requires mpreg %s, which Go takes to be newer than the current commit; "+
			"give that commit a later time with git commit --amend --no-edit", pin)
	}
}

// newProgram returns a module with the source of the example. It requires only mpreggrpc.
func newProgram(t *testing.T, env []string) shell {
	t.Helper()
	program := shell{dir: t.TempDir(), env: env}
	for name, sources := range map[string][]string{
		"main.go": {"mpreggrpc/example/main.go"},
		"node.go": {"mpreggrpc/example/node.go"},
		"shop.go": {"mpreggrpc/example/shop.go"},
		"go.sum":  {"mpreggrpc/go.sum", "test/integrations/go.sum"}, // saves lookups in the checksum database
	} {
		var content []byte
		for _, source := range sources {
			data, err := os.ReadFile(testkit.Root(source))
			testkit.Must(t, err)
			content = append(content, data...)
		}
		testkit.Must(t, os.WriteFile(filepath.Join(program.dir, name), content, 0o600))
	}
	program.run(t, "go", "mod", "init", "example.com/program")
	// go get would also put each commit of the main module in the module cache, to look for the package there.
	program.run(t, "go", "mod", "edit", "-require", adapterModule+"@"+program.version(t, adapterModule+"@main"))
	return program
}

// A shell runs commands in a directory, with additional environment variables.
type shell struct {
	dir string
	env []string
}

func (s shell) command(t *testing.T, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	cmd.Env = append(cmd.Env, s.env...)
	return cmd
}

// run returns the standard output of a command that must succeed.
func (s shell) run(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := output(s.command(t, name, args...))
	testkit.Must(t, err)
	return out
}

// version returns the selected version of a module, or the result of a query such as "path@main".
func (s shell) version(t *testing.T, module string) string {
	t.Helper()
	return strings.TrimSpace(s.run(t, "go", "list", "-m", "-f", "{{.Version}}", module))
}

// build runs a go command that compiles. It uses the race detector if this test does, to share compiled packages.
func (s shell) build(t *testing.T, verb string, args ...string) string {
	t.Helper()
	flags := []string{verb, "-mod=mod"}
	if testkit.Race() {
		flags = append(flags, "-race")
	}
	return s.run(t, "go", append(flags, args...)...)
}
