package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/build/constraint"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"path/filepath"
	"slices"
	"strings"
)

// buildConstraint returns the go:build line for the output of an interface, or "". The output must be built only where the
// interface's file is, but it has another name, so the line also states what the name of that file implies.
func (src source) buildConstraint(declared types.Object) string {
	if src.excludedFileWith(declared.Name()) != "" { // other systems have the interface too, and share the output
		return goBuildLine(src.fileAt(declared.Pos()))
	}
	return src.fileConstraint(declared)
}

// fileConstraint returns a go:build line that is equivalent to the constraints of the file with a declaration, or "".
func (src source) fileConstraint(declared types.Object) string {
	line := goBuildLine(src.fileAt(declared.Pos()))
	expr, _ := constraint.Parse(line) // nil if there is no line
	for _, tag := range impliedTags(filepath.Base(src.Fset.Position(declared.Pos()).Filename)) {
		switch {
		case expr == nil:
			expr = &constraint.TagExpr{Tag: tag}
		case !requires(expr, tag):
			expr = &constraint.AndExpr{X: expr, Y: &constraint.TagExpr{Tag: tag}}
		}
		line = "//go:build " + expr.String()
	}
	return line
}

func goBuildLine(file *ast.File) string {
	for _, group := range file.Comments {
		for _, line := range group.List {
			if line.Pos() < file.Package && constraint.IsGoBuild(line.Text) {
				return line.Text
			}
		}
	}
	return ""
}

// requires reports whether expr is tag, or a conjunction with it.
func requires(expr constraint.Expr, tag string) bool {
	if and, ok := expr.(*constraint.AndExpr); ok {
		return requires(and.X, tag) || requires(and.Y, tag)
	}
	return expr.String() == tag
}

// impliedTags returns the system and architecture in a name such as x_linux_amd64.go. It asks go/build, which does not export
// its lists of them.
func impliedTags(fileName string) []string {
	stem, _, _ := strings.Cut(fileName, ".")
	words := strings.Split(stem, "_")[1:]
	for n := 0; n <= min(2, len(words)); n++ {
		tags := words[len(words)-n:]
		anySystem := build.Context{
			BuildTags: tags,
			OpenFile:  func(string) (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("package p")), nil },
		}
		if ok, _ := anySystem.MatchFile(".", fileName); ok {
			return tags
		}
	}
	return nil
}

// excludedFiles returns the source files that build constraints exclude.
func (src source) excludedFiles() []string {
	return slices.DeleteFunc(slices.Clone(src.IgnoredFiles), func(name string) bool {
		return !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, outputSuffix)
	})
}

// excludedFileWith returns an excluded file that declares a type with the given name, or "".
func (src source) excludedFileWith(name string) string {
	for _, path := range src.excludedFiles() {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			continue
		}
		if declaresType(file, name) {
			return path
		}
	}
	return ""
}

func declaresType(file *ast.File, name string) bool {
	isWanted := func(spec ast.Spec) bool {
		t, ok := spec.(*ast.TypeSpec)
		return ok && t.Name.Name == name
	}
	return slices.ContainsFunc(file.Decls, func(declaration ast.Decl) bool {
		group, ok := declaration.(*ast.GenDecl)
		return ok && slices.ContainsFunc(group.Specs, isWanted)
	})
}

// exclusionError explains that the generator cannot see a file. It is easy to overlook, because "go generate -tags" does
// not pass its flag on.
func exclusionError(path string) error {
	return fmt.Errorf("%s: build constraints exclude this file from mpreggen; if it needs build tags, "+
		"set them in the environment, as in: GOFLAGS=-tags=NAME go generate", path)
}
