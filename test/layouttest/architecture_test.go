package layouttest_test

import (
	"go/ast"
	"go/parser"
	"go/types"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

const architecturePage = "docs/ARCHITECTURE.md"

// functionInFile matches "`name` in `file.go`" and "`Type.method` in `file.go`".
var functionInFile = regexp.MustCompile("`([\\w.]+)`\\s+in\\s+`([\\w/]+\\.go)`")

// TestArchitectureNamesFunctions checks that each function on the page is declared in the file that the page gives.
func TestArchitectureNamesFunctions(t *testing.T) {
	for _, match := range functionInFile.FindAllStringSubmatch(readRepositoryFile(t, architecturePage), -1) {
		function, name := match[1], match[2]
		file, err := parser.ParseFile(fset, filepath.Join(testkit.Root(), name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Errorf("%s names the file %s: %v", architecturePage, name, err)
		} else if !declaresFunction(file, function) {
			t.Errorf("%s names %s, which %s does not declare", architecturePage, function, name)
		}
	}
}

// declaresFunction reports whether file declares a function. The name of a method has the form Type.method.
func declaresFunction(file *ast.File, want string) bool {
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := function.Name.Name
		if function.Recv != nil {
			name = strings.TrimPrefix(types.ExprString(function.Recv.List[0].Type), "*") + "." + name
		}
		if name == want {
			return true
		}
	}
	return false
}

// TestArchitectureStepsNameFunctions checks that each step of a call names its code, and only in the form that
// TestArchitectureNamesFunctions checks.
func TestArchitectureStepsNameFunctions(t *testing.T) {
	steps := regexp.MustCompile(`(?m)^(\d+)\. .*(?:\n +.*)*`).FindAllStringSubmatch(readRepositoryFile(t, architecturePage), -1)
	if len(steps) == 0 {
		t.Fatalf("%s has no numbered steps", architecturePage)
	}
	for _, step := range steps {
		text, number := step[0], step[1]
		files, functions := strings.Count(text, ".go`"), len(functionInFile.FindAllString(text, -1))
		if functions == 0 || functions != files {
			t.Errorf("step %s names %d files and %d functions, want each as `Type.method` in `file.go`, and at least one", number, files, functions)
		}
	}
}

// TestArchitectureNamesPackages checks that the page omits no package of the library. It may name a nested package by
// its last element.
func TestArchitectureNamesPackages(t *testing.T) {
	page := readRepositoryFile(t, architecturePage)
	for name := range allowedImports(t) {
		named := strings.Contains(page, "`internal/"+name+"`") || strings.Contains(page, "`"+path.Base(name)+"`")
		if !named && name != "mpreg" {
			t.Errorf("%s does not name the package %s", architecturePage, name)
		}
	}
}
