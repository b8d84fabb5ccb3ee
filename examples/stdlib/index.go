package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
)

// packages are the packages that are searched.
var packages = []string{
	"net/http", "net", "crypto/tls", "os",
	"context", "database/sql", "encoding/json", "strings",
}

// goroot returns the root of the Go source tree. The built-in GOROOT is empty
// under -trimpath and may be wrong if the binary was copied from another
// machine. In both cases goroot asks the go command.
func goroot(ctx context.Context) (string, error) {
	if root := build.Default.GOROOT; hasSource(root) {
		return root, nil
	}
	out, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return "", fmt.Errorf("find the Go source: go env GOROOT: %w", err)
	}
	root := string(bytes.TrimSpace(out))
	if !hasSource(root) {
		return "", fmt.Errorf("find the Go source: GOROOT %q has no src directory", root)
	}
	return root, nil
}

func hasSource(root string) bool {
	if root == "" {
		return false
	}
	info, err := os.Stat(filepath.Join(root, "src"))
	return err == nil && info.IsDir()
}

// indexAll indexes the packages concurrently and returns their indexes in the
// order of the packages.
func indexAll(root string, packages []string) ([]*Index, error) {
	indexes, errs := make([]*Index, len(packages)), make([]error, len(packages))
	var wait sync.WaitGroup
	for i, pkg := range packages {
		wait.Go(func() { indexes[i], errs[i] = IndexPackage(root, pkg) })
	}
	wait.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return indexes, nil
}

// nameWeight is how many times a declaration's name is counted, so that a
// search for "deadline" ranks SetDeadline above a function that only mentions
// one.
const nameWeight = 3

// Index is an inverted index of the names and doc comments that one package
// exports. It is immutable once built and safe for concurrent use.
type Index struct {
	pkg      string
	entries  []entry
	length   int // total words in all entries
	postings map[string][]posting
}

type entry struct {
	Declaration
	length int // words
}

// posting records how often a word occurs in an entry.
type posting struct {
	entry, count int
}

// IndexPackage parses the package pkg under goroot and indexes its exported
// declarations. It always selects the files for linux/amd64 without cgo, so
// results depend only on the Go version.
func IndexPackage(goroot, pkg string) (*Index, error) {
	files := build.Default
	files.GOOS, files.GOARCH, files.CgoEnabled = "linux", "amd64", false

	dir := filepath.Join(goroot, "src", filepath.FromSlash(pkg))
	names, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("package %s: %w", pkg, err)
	}
	ix := &Index{pkg: pkg, postings: make(map[string][]posting)}
	for _, name := range names {
		match, err := files.MatchFile(dir, name.Name())
		if err != nil {
			return nil, fmt.Errorf("package %s: %w", pkg, err)
		}
		if !match || !strings.HasSuffix(name.Name(), ".go") || strings.HasSuffix(name.Name(), "_test.go") {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, name.Name()))
		if err != nil {
			return nil, fmt.Errorf("package %s: %w", pkg, err)
		}
		if err := ix.addFile(path.Join("src", pkg, name.Name()), text); err != nil {
			return nil, fmt.Errorf("package %s: %w", pkg, err)
		}
	}
	if len(ix.entries) == 0 {
		return nil, fmt.Errorf("package %s: no exported declaration in %s", pkg, dir)
	}
	return ix, nil
}

// addFile indexes one source file. The name is used in positions.
func (ix *Index) addFile(name string, text []byte) error {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	declarations(file, func(symbol, kind, signature string, at token.Pos, docs ...*ast.CommentGroup) {
		words := Words(strings.Repeat(symbol+" ", nameWeight))
		for _, doc := range docs {
			words = append(words, Words(doc.Text())...)
		}
		ix.add(Declaration{
			Package:   ix.pkg,
			Symbol:    symbol,
			Kind:      kind,
			Signature: signature,
			Position:  fmt.Sprintf("%s:%d", name, set.Position(at).Line),
		}, words)
	})
	return nil
}

func (ix *Index) add(d Declaration, words []string) {
	counts := make(map[string]int)
	for _, word := range words {
		counts[word]++
	}
	for word, count := range counts {
		ix.postings[word] = append(ix.postings[word], posting{entry: len(ix.entries), count: count})
	}
	ix.entries = append(ix.entries, entry{Declaration: d, length: len(words)})
	ix.length += len(words)
}
