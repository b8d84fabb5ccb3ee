package layouttest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

const module = "github.com/mpreg/mpreg"

// pkg is a type-checked package of the library.
type pkg struct {
	ImportPath, Dir, Export            string
	GoFiles, Deps                      []string
	Imports, TestImports, XTestImports []string

	syntax []*ast.File
	types  *types.Package
	info   types.Info
}

var fset = token.NewFileSet()

// library returns the root package and those of its dependencies that are in this module, by short name.
func library(t *testing.T) map[string]*pkg {
	t.Helper()
	dependOnTree(t)
	packages, err := load()
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

// dependOnTree reads the directories of the repository, so that a new or changed file invalidates the cached result
// of the test. Go does not see what a subprocess such as go list reads.
func dependOnTree(t *testing.T) {
	t.Helper()
	root := testkit.Root()
	testkit.Must(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && path != root && entry.IsDir() && (entry.Name()[0] == '.' || entry.Name() == "node_modules") {
			return fs.SkipDir
		}
		return err
	}))
}

// shortName returns a name such as "mpreg", "codec" or "config/dotenv", or "" for a package of another module.
func shortName(path string) string {
	if path == module {
		return "mpreg"
	}
	if rest, ok := strings.CutPrefix(path, module+"/"); ok {
		return strings.TrimPrefix(rest, "internal/")
	}
	return ""
}

var load = sync.OnceValues(func() (map[string]*pkg, error) {
	list := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Deps,Imports,TestImports,XTestImports", module)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w", list, err)
	}
	packages, exports := map[string]*pkg{}, map[string]string{}
	checker := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); { // dependencies come first
		p := &pkg{info: types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}}
		if err := d.Decode(p); err != nil {
			return nil, err
		}
		exports[p.ImportPath] = p.Export
		if shortName(p.ImportPath) == "" {
			continue
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, 0)
			if err != nil {
				return nil, err
			}
			p.syntax = append(p.syntax, file)
		}
		if p.types, err = checker.Check(p.ImportPath, fset, p.syntax, &p.info); err != nil {
			return nil, err
		}
		packages[shortName(p.ImportPath)] = p
	}
	return packages, nil
})
