package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A module is the Go module of the current directory.
type module struct {
	Path, Dir string
}

// A pkg is a package as go list describes it.
type pkg struct {
	ImportPath, Dir                    string
	Module                             *module
	GoFiles, TestGoFiles, XTestGoFiles []string
	Imports, TestImports, XTestImports []string
	Error                              *struct{ Err string }
}

func (p *pkg) hasTests() bool { return len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 }

func currentModule(ctx context.Context) (*module, error) {
	file, err := output(ctx, "", "go", "env", "GOMOD")
	if err != nil {
		return nil, err
	}
	if file == "" || file == os.DevNull {
		return nil, errors.New("the current directory is not in a Go module")
	}
	description, err := output(ctx, "", "go", "mod", "edit", "-json")
	if err != nil {
		return nil, err
	}
	var parsed struct{ Module module }
	err = json.Unmarshal([]byte(description), &parsed)
	return &module{Path: parsed.Module.Path, Dir: filepath.Dir(file)}, err
}

// list describes the packages that match patterns, including those that do not exist or have errors.
func list(ctx context.Context, patterns ...string) (packages []*pkg, _ error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	const fields = "-json=ImportPath,Dir,Module,GoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports,Error"
	out, err := output(ctx, "", "go", append([]string{"list", "-e", fields, "--"}, patterns...)...)
	for d := json.NewDecoder(strings.NewReader(out)); err == nil && d.More(); {
		p := new(pkg)
		err = d.Decode(p)
		packages = append(packages, p)
	}
	return packages, err
}

// named returns the packages of a pattern that the user has given, and so rejects what list tolerates.
func (m *module) named(ctx context.Context, pattern string) ([]*pkg, error) {
	packages, err := list(ctx, pattern)
	if err != nil {
		return nil, err
	}
	if len(packages) == 0 {
		return nil, fmt.Errorf("%s matches no package", pattern)
	}
	for _, p := range packages {
		if p.Error != nil {
			return nil, fmt.Errorf("cannot load %s (a directory starts with ./): %s", pattern, p.Error.Err)
		}
		if !m.has(p) {
			return nil, fmt.Errorf("%s is not in the module %s; run the command in its own module", p.ImportPath, m.Path)
		}
	}
	return packages, nil
}

func (m *module) has(p *pkg) bool { return p.Module != nil && p.Module.Path == m.Path }

// relative returns the name of a file or directory within the module, with slashes.
func (m *module) relative(path string) string {
	name, _ := filepath.Rel(m.Dir, path) // both are absolute
	return filepath.ToSlash(name)
}

// absolute is the inverse of relative.
func (m *module) absolute(name string) string { return filepath.Join(m.Dir, filepath.FromSlash(name)) }

// output runs a tool in dir, and returns what it printed without the final newline.
func output(ctx context.Context, dir, tool string, args ...string) (string, error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, tool, args...) //nolint:gosec // go or git
	cmd.Dir, cmd.Stderr = dir, &messages
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", tool, strings.Join(args, " "), err, bytes.TrimSpace(messages.Bytes()))
	}
	return strings.TrimRight(string(out), "\r\n"), nil
}
