package main

import (
	"errors"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/mpreg/mpreg/internal/testkit"
)

// Loading a module takes up to a second, which is too slow for a test of each rule. So these helpers type-check a package
// in memory, against outlines of its imports. In all source text, an apostrophe stands for a backquote.

const shopPath = "example.com/shop"

var outlines = map[string]string{
	"context": `package context; type Context interface{ Err() error }`,
	"errors":  `package errors; func Join(...error) error { return nil }`,
	"io":      `package io; type Reader interface{ Read([]byte) (int, error) }; type Writer interface{ Write([]byte) (int, error) }`,
	"slices":  `package slices; func Concat[S any](s ...S) S { return s[0] }`,
	"sync": `package sync; type Mutex struct{ n int }; type RWMutex struct{ n int }; type Once struct{ n int }
		type Map struct{ of map[int]int }`,
	"time": `package time; type Time struct{ n *int }; type Month int; const (April Month = iota; May);` + methodPair("Text", "Time"),

	"github.com/mpreg/mpreg": `package mpreg
		type (Server struct{}; FuncOption func(); CallOption func(); Def[F any] string; Kwargs map[string]any)
		var Params, Doc func(...string) FuncOption`,
	"github.com/mpreg/mpreg/exact": `package exact; import "github.com/mpreg/mpreg"
		type (Form struct{}; Method struct{})
		func NewForm(send, accept []string) Form { return Form{} }
		func NewMethod[F any](mpreg.Def[F], any, Form, string) Method { return Method{} }
		func (Method) Register(*mpreg.Server, any, []string, ...mpreg.FuncOption) error { return nil }
		func (Method) Call(interface{ Err() error }, []mpreg.CallOption, []any, ...any) error { return nil }
		func DeclareItem[T any]() {}
		func DeclareConstants[T any](map[string]T) {}`,
	"github.com/mpreg/mpreg/mpregproto": `package mpregproto`,

	"example.com/other/time": `package time; type Zone int`,

	"example.com/lib": `package lib; import "github.com/mpreg/mpreg"
		type (
			User struct{ N int; Hash string 'json:"-"' }
			Open struct{ N int; cache int }
			Loose struct{ ID string; Key any }
			Option[T any] struct{ ok bool; value T }
			Color int
			Keywords = mpreg.Kwargs
			sealer interface{ seal(interface{ Err() error }) error }
			Service interface{ sealer }
		)
		const (Red Color = iota; Green; colors)
		` + methodPair("JSON", "Loose", "Option[T]", "Open"),
}

// methodPair returns the marshal and unmarshal methods of a format for the named types.
func methodPair(format string, names ...string) (text string) {
	for _, name := range names {
		text += "\nfunc (" + name + ") Marshal" + format + "() ([]byte, error) { return nil, nil }" +
			"\nfunc (*" + name + ") Unmarshal" + format + "([]byte) error { return nil }\n"
	}
	return text
}

// A memoryLoader is an importer of outlines.
type memoryLoader struct {
	t      *testing.T
	files  *token.FileSet
	loaded map[string]*packages.Package
}

func newMemoryLoader(t *testing.T) *memoryLoader {
	return &memoryLoader{t: t, files: token.NewFileSet(), loaded: make(map[string]*packages.Package)}
}

func (l *memoryLoader) Import(path string) (*types.Package, error) {
	if l.loaded[path] == nil {
		pkg, err := l.check(path, outlines[path])
		testkit.Must(l.t, err)
		if strings.Contains(path, ".") {
			pkg.Module = &packages.Module{Version: "v1.0.0"}
		}
		l.loaded[path] = pkg
	}
	return l.loaded[path].Types, nil
}

// check returns a package even if it has type errors.
func (l *memoryLoader) check(path string, texts ...string) (pkg *packages.Package, err error) {
	pkg = &packages.Package{ID: path, PkgPath: path, Fset: l.files}
	for i, text := range texts {
		if i == 0 {
			text = strings.ReplaceAll(text, "'", "`")
		}
		file, err := parser.ParseFile(l.files, filepath.Base(path)+".go", text, parser.ParseComments|parser.SkipObjectResolution)
		testkit.Must(l.t, err)
		pkg.Syntax = append(pkg.Syntax, file)
	}
	pkg.Types, err = (&types.Config{Importer: l, Error: func(error) {}}).Check(path, l.files, pkg.Syntax, nil)
	return pkg, err
}

// shopHeader has no line break at its end, so the declarations of a test begin on line 1.
const shopHeader = `package shop; import ("context"; "io"; "sync"; "time"; "example.com/lib"; zones "example.com/other/time"); ` +
	`type C = context.Context; type Seq[T any] = func(func(T, error) bool); ` +
	`var _, _, _, _, _ = io.Reader(nil), sync.Once{}, time.Time{}, lib.User{}, zones.Zone(0); `

// A generated is the outcome of generating the interface S.
type generated struct {
	text string // with single spaces between its words
	err  error
}

// generateInMemory generates the interface S of the given declarations, and checks that any output compiles.
func generateInMemory(t *testing.T, exact bool, declarations string) generated {
	t.Helper()
	l := newMemoryLoader(t)
	pkg, _ := l.check(shopPath, shopHeader+declarations)
	pkg.Imports, pkg.Module = l.loaded, new(packages.Module)
	src := source{pkg}
	directives, mistakes := readDirectives(src)
	s, err := (&generator{exact: exact, src: src, dst: newDestination(pkg), directives: directives}).newService("S", "shop")
	if err := errors.Join(mistakes, err); err != nil {
		return generated{err: err}
	}
	text, err := s.render("// Generated.")
	testkit.Must(t, err)
	if _, err := l.check(shopPath, shopHeader+declarations, string(text)); err != nil {
		t.Errorf("the output for %s does not compile: %v\n%s", declarations, err, text)
	}
	return generated{text: strings.ReplaceAll(strings.Join(strings.Fields(string(text)), " "), "`", "'")}
}

// A rule says what the generator makes of some declarations.
type rule struct {
	declarations string
	want         string // a part of the output, or of the error
}

// taking returns an interface S whose method has a parameter of the given type, and further declarations.
func taking(param string, declarations ...string) string {
	return having("Do(c C, v "+param+") error", declarations...)
}

// returning is like taking for a result, which needs no directive for its changes.
func returning(result string, declarations ...string) string {
	return having("Do(C) ("+result+", error)", declarations...)
}

// having returns an interface S with the given methods, and further declarations.
func having(methods string, declarations ...string) string {
	return "type S interface{\n" + methods + "\n}\n" + strings.Join(declarations, "\n")
}

func wantOutputs(t *testing.T, exact bool, rules []rule) {
	t.Helper()
	for _, r := range rules {
		if got := generateInMemory(t, exact, r.declarations); got.err != nil || !strings.Contains(got.text, r.want) {
			t.Errorf("with -exact=%t and\n%s\nwant %s, got %v and:\n%s", exact, r.declarations, r.want, got.err, got.text)
		}
	}
}

func wantRefusals(t *testing.T, exact bool, rules []rule) {
	t.Helper()
	for _, r := range rules {
		if got := generateInMemory(t, exact, r.declarations); got.err == nil || !strings.Contains(got.err.Error(), r.want) {
			t.Errorf("with -exact=%t and\n%s\ngot %v, want an error with %q", exact, r.declarations, got.err, r.want)
		}
	}
}
