package layouttest_test

import (
	"go/ast"
	"go/parser"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestClusterPartsDoNotPointBack checks that no type in internal/cluster refers to Cluster, as a struct with a field of
// type *Cluster would. Such a part could reach every other part, so its fields would no longer show what it depends on.
func TestClusterPartsDoNotPointBack(t *testing.T) {
	paths, err := filepath.Glob(filepath.Join(testkit.Root(), "internal", "cluster", "*.go"))
	testkit.Must(t, err)
	foundCluster := false
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, path, nil, 0)
		testkit.Must(t, err)
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if spec.Name.Name == "Cluster" {
				foundCluster = true
			} else if mentionsCluster(spec.Type) {
				t.Errorf("%v: %s refers to Cluster, want only the parts that it needs", fset.Position(spec.Pos()), spec.Name)
			}
		}
	}
	if !foundCluster {
		t.Error("internal/cluster declares no type Cluster, so this test checks nothing")
	}
}

func mentionsCluster(expr ast.Expr) bool {
	for node := range ast.Preorder(expr) {
		if name, ok := node.(*ast.Ident); ok && name.Name == "Cluster" {
			return true
		}
	}
	return false
}
