package releasetest_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// root is the top of this repository.
const root = "../.."

// version is a version of mpreg, built.
type version struct {
	name    string // new, or old for a released one
	tree    string // its source
	program string // testdata/program, compiled with it
	command string // its mpreg
}

// eachRelease runs a test with each released version, and today's.
func eachRelease(t *testing.T, test func(t *testing.T, released, today *version)) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, ".ci", "released"))
	if err != nil {
		t.Fatal(err)
	}
	found := false
	for line := range strings.Lines(string(text)) {
		commit, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if commit == "" || commit == "#" {
			continue
		}
		found = true
		t.Run(commit[:7], func(t *testing.T) {
			released, err := unpacked(commit)
			if err != nil && os.Getenv("MPREG_TEST_RELEASED") != "require" {
				t.Skip(err)
			}
			if err != nil {
				t.Fatal("MPREG_TEST_RELEASED=require wants it: ", err)
			}
			today, err := built("new", root)
			if err != nil {
				t.Fatal(err)
			}
			old, err := built("old", released)
			if err != nil {
				t.Fatal(err)
			}
			test(t, old, today)
		})
	}
	if !found {
		t.Error(".ci/released names no commit")
	}
}

// unpacked returns the source of a commit.
func unpacked(commit string) (string, error) {
	return once("source of "+commit, func() (string, error) {
		dir := filepath.Join(scratch, commit)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return "", err
		}
		_, err := output(exec.Command(filepath.Join(root, ".ci", "unpack"), commit, dir))
		return dir, err
	})
}

// built compiles a version, and the program as a module of its own that uses it.
func built(name, tree string) (*version, error) {
	return once("build of "+tree, func() (*version, error) {
		tree, err := filepath.Abs(tree)
		if err != nil {
			return nil, err
		}
		dir, err := os.MkdirTemp(scratch, name+"-")
		if err != nil {
			return nil, err
		}
		module := filepath.Join(dir, "module")
		if err := writeModule(module, tree); err != nil {
			return nil, err
		}
		v := &version{name, tree, filepath.Join(dir, "program"), filepath.Join(dir, "mpreg")}
		if err := compile(module, v.program, "."); err != nil {
			return nil, fmt.Errorf("the program does not compile with the %s version: %w", name, err)
		}
		return v, compile(tree, v.command, "./cmd/mpreg")
	})
}

// writeModule writes the program as a module, which asks for what the tree asks for:
// so nothing has to be looked up.
func writeModule(dir, tree string) error {
	if err := os.CopyFS(dir, os.DirFS("testdata/program")); err != nil {
		return err
	}
	sums, err := os.ReadFile(filepath.Join(tree, "go.sum"))
	if err != nil {
		return err
	}
	needs, err := os.ReadFile(filepath.Join(tree, "go.mod"))
	if err != nil {
		return err
	}
	const path = "github.com/mpreg/mpreg"
	text := strings.Replace(string(needs), "module "+path+"\n", "module program\n", 1) +
		fmt.Sprintf("\nrequire %s v0.0.0\n\nreplace %s => %q\n", path, path, tree)
	if err := os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "go.mod"), []byte(text), 0o600)
}

// compile builds with the flags of the other tests, so that Go's cache has the standard
// library and all modules already.
func compile(dir, binary, pkg string) error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-mod=mod", "-o", binary, pkg)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off")
	_, err := output(cmd)
	return err
}

// output runs a command. Its error has what the command said.
func output(cmd *exec.Cmd) (string, error) {
	var out, said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &said
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, bytes.TrimSpace(said.Bytes()))
	}
	return out.String(), nil
}

// made has what once has made.
var made sync.Map

// once makes a thing, and returns it to all who ask for it by its name.
func once[T any](name string, create func() (T, error)) (T, error) {
	f, _ := made.LoadOrStore(name, sync.OnceValues(create))
	return f.(func() (T, error))()
}
