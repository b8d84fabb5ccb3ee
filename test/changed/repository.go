package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// modulePath is that of the main module. The path of each nested module adds its directory.
const modulePath = "github.com/mpreg/mpreg"

// A repository has the packages of all modules, by directory. All paths are relative to its root, and have slashes.
type repository map[string]*pkg

type pkg struct {
	dir, module          string
	command, hasTests    bool
	long                 bool     // go.mod lists it under "ignore"
	imports, testImports []string // directories
	embeds               []string // patterns
	mentions
}

func load(ctx context.Context, root string) (repository, error) {
	r, tree := make(repository), os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch base := path.Base(name); {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (base[0] == '.' || base == "testdata" || base == "node_modules"):
			return fs.SkipDir
		case base == "go.mod":
			return r.loadModule(ctx, root, path.Dir(name))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if r["."] == nil {
		return nil, fmt.Errorf("%s is not the root of the repository", root)
	}
	for _, p := range r {
		if p.dir == self {
			continue // its strings are rules and examples
		}
		if p.mentions, err = scan(tree, p.dir); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r repository) loadModule(ctx context.Context, root, module string) error {
	dir := filepath.Join(root, module)
	type goMod struct{ Ignore []struct{ Path string } }
	files, err := goJSON[goMod](ctx, dir, "mod", "edit", "-json")
	if err != nil {
		return err
	}
	var long []string
	for _, ignored := range files[0].Ignore {
		if strings.HasPrefix(ignored.Path, "./") {
			long = append(long, ignored.Path)
		}
	}
	type listed struct {
		ImportPath, Name                                  string
		TestGoFiles, XTestGoFiles                         []string
		Imports, TestImports, XTestImports, EmbedPatterns []string
	}
	const fields = "-json=ImportPath,Name,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports,EmbedPatterns"
	packages, err := goJSON[listed](ctx, dir, append([]string{"list", "-e", fields, "./..."}, long...)...)
	for _, l := range packages {
		dir, ok := directory(l.ImportPath)
		if !ok {
			continue // a long suite that has been deleted
		}
		p := &pkg{
			dir: dir, module: module, command: l.Name == "main", hasTests: len(l.TestGoFiles)+len(l.XTestGoFiles) > 0,
			long:    slices.Contains(long, "./"+dir),
			imports: directories(l.Imports), testImports: directories(slices.Concat(l.TestImports, l.XTestImports)),
		}
		for _, pattern := range l.EmbedPatterns {
			p.embeds = append(p.embeds, path.Join(dir, strings.TrimPrefix(pattern, "all:")))
		}
		r[dir] = p
	}
	return err
}

// goJSON runs the go command, and decodes the values that it prints. It downloads nothing: only the imports within the
// repository matter, and the nested modules have large dependencies.
func goJSON[T any](ctx context.Context, dir string, args ...string) (values []T, _ error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", args...) //nolint:gosec // fixed commands
	cmd.Dir, cmd.Stderr = dir, &messages
	cmd.Env = append(cmd.Environ(), "GOPROXY=off", "GOWORK=off")
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s in %s: %w\n%s", args[0], dir, err, bytes.TrimSpace(messages.Bytes()))
	}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var value T
		if err := d.Decode(&value); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

// directory converts an import path of this repository.
func directory(importPath string) (dir string, ok bool) {
	rest, ok := strings.CutPrefix(importPath+"/", modulePath+"/")
	return path.Clean(rest), ok
}

func directories(importPaths []string) (dirs []string) {
	for _, importPath := range importPaths {
		if dir, ok := directory(importPath); ok {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// owner returns the nearest package above a file, or nil. The root package owns only the files of its own directory.
func (r repository) owner(file string) *pkg {
	dir := path.Dir(file)
	for r[dir] == nil {
		if dir = path.Dir(dir); dir == "." {
			return nil
		}
	}
	return r[dir]
}

// covers reports whether a glob pattern matches a file, or a directory above it other than the root.
func covers(pattern, file string) bool {
	for ; file != "." && file != "/"; file = path.Dir(file) {
		if ok, _ := path.Match(pattern, file); ok {
			return true
		}
	}
	return false
}
