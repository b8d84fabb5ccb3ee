package doctest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestLogKeys: docs/operations/monitoring.md lists every log attribute key.
func TestLogKeys(t *testing.T) {
	var listed []string
	for _, row := range regexp.MustCompile("(?m)^\\| `.*?` \\|").FindAllString(read(t, "docs/operations/monitoring.md").section(t, "Logs").text, -1) {
		for _, key := range regexp.MustCompile("`([a-z_]+)`").FindAllStringSubmatch(row, -1) {
			listed = append(listed, key[1])
		}
	}
	slices.Sort(listed)
	if diff := cmp.Diff(logKeys(t), listed); diff != "" {
		t.Errorf("log keys (-code +docs):\n%s", diff)
	}
}

// logKeys returns the sorted attribute keys that the root and internal packages log.
func logKeys(t *testing.T) []string {
	t.Helper()
	var keys []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		name := entry.Name()
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && !strings.HasPrefix(path, filepath.Join(root, "internal")):
			return fs.SkipDir
		case entry.IsDir(), !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && logs(call) {
				keys = append(keys, keysOf(call.Args)...)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// logs reports whether a call writes a log record or adds attributes to a logger.
func logs(call *ast.CallExpr) bool {
	name := ""
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		name = f.Sel.Name
	case *ast.Ident:
		name = f.Name
	}
	return regexp.MustCompile(`^((Debug|Info|Warn|Error)(Context)?|Log|With|WarnThrottled|warn|log)$`).MatchString(name)
}

// keysOf returns the keys of the trailing key-value pairs in args.
func keysOf(args []ast.Expr) (keys []string) {
	for i := len(args) - 2; i >= 0; i -= 2 {
		literal, ok := args[i].(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			break
		}
		key, err := strconv.Unquote(literal.Value)
		if err != nil || !regexp.MustCompile(`^[a-z_]+$`).MatchString(key) {
			break
		}
		keys = append(keys, key)
	}
	return keys
}
