package doctest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestLogKeys: docs/operations/monitoring.md lists every log attribute key.
func TestLogKeys(t *testing.T) {
	testkit.Slow(t)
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

// TestLogMessages: every log message that docs/operations quotes is the start of a string in the code.
func TestLogMessages(t *testing.T) {
	var literals []string
	inspectSource(t, func(n ast.Node) {
		if text, ok := stringLiteral(n); ok {
			literals = append(literals, text)
		}
	})
	pages, err := fs.Glob(os.DirFS(root), "docs/operations/*.md")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, name := range pages {
		for _, span := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(outsideBlocks(read(t, name).text), -1) {
			quoted := strings.Join(strings.Fields(span[1]), " ")
			if !phrase.MatchString(quoted) || shellCommand.MatchString(quoted) {
				continue
			}
			checked++
			// An error's text is quoted without its "mpreg: node NAME: " prefix.
			starts := func(s string) bool { return strings.HasPrefix(strings.TrimPrefix(s, "mpreg: node %s: "), quoted) }
			if !slices.ContainsFunc(literals, starts) {
				t.Errorf("%s quotes %q, which the code does not log", name, quoted)
			}
		}
	}
	if checked < len(releasedLogMessages) {
		t.Errorf("found only %d quoted messages", checked)
	}

	table := read(t, "docs/operations/troubleshooting.md").section(t, "Log messages")
	for _, message := range releasedLogMessages {
		if !slices.Contains(literals, message) {
			t.Errorf("the code no longer logs %q, which operators match", message)
		}
		if start, _, _ := strings.Cut(message, ":"); !strings.Contains(table.text, "| `"+start) {
			t.Errorf("%s does not list %q", table.name, start)
		}
	}
}

var (
	phrase       = regexp.MustCompile(`^[a-z]+( [a-z]+:?)+$`)
	shellCommand = regexp.MustCompile(`^(mpreg|go|docker|kubectl|systemctl) `)
)

// releasedLogMessages are the messages that a released manual tells operators to match. A change needs an upgrade step.
var releasedLogMessages = []string{
	"a leased value could not be written to a file: such values are refused",
	"function ignores the end of its context",
	"function panicked",
	"function returned after its context had ended",
	"node died",
	"node stopped",
	"node suspected: it is avoided",
	"results that are held for other nodes are let go: no node has fetched or released them",
}

// logKeys returns the sorted attribute keys that the root and internal packages log.
func logKeys(t *testing.T) []string {
	t.Helper()
	var keys []string
	inspectSource(t, func(n ast.Node) {
		if call, ok := n.(*ast.CallExpr); ok && logs(call) {
			keys = append(keys, keysOf(call.Args)...)
		}
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// inspectSource visits every syntax node of the root and internal packages, except in tests.
func inspectSource(t *testing.T, visit func(ast.Node)) {
	t.Helper()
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
			visit(n)
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// stringLiteral returns the value of n if it is a string literal.
func stringLiteral(n ast.Node) (string, bool) {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(literal.Value)
	return text, err == nil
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
		key, ok := stringLiteral(args[i])
		if !ok || !regexp.MustCompile(`^[a-z_]+$`).MatchString(key) {
			break
		}
		keys = append(keys, key)
	}
	return keys
}
