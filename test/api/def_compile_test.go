package mpreg_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestDefCompileErrors checks that the compiler rejects each misuse of a definition.
func TestDefCompileErrors(t *testing.T) {
	const program = `package p
import ("context"; "iter"; "github.com/mpreg/mpreg")
type Money struct{ Cents int64 }
const Charge mpreg.Def[func(context.Context, string, Money) (string, error)] = "charge"
const Count mpreg.Def[func(context.Context, ...int) iter.Seq2[int, error]] = "count"
func f(ctx context.Context, s *mpreg.Server, r *mpreg.Registry, c *mpreg.Client) {`

	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}}={{.Export}}", "github.com/mpreg/mpreg")
	list.Stderr = t.Output()
	out, err := list.Output()
	testkit.Must(t, err)
	exports := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), "=")
		exports[path] = file
	}
	fset := token.NewFileSet()
	checker := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}

	for statement, want := range map[string]string{
		`Charge.Register(s, func(context.Context, string, Money) (string, error) { panic(0) }, nil)`: "",
		`Charge.Register(r, Charge.Bind(c), []string{"eu"}, mpreg.Idempotent())`:                     "",
		`var id string; id, _ = Charge.Bind(c, mpreg.Key(1))(ctx, "ada", Money{1}); _ = id`:          "",
		`for n := range Count.Bind(c)(ctx, 1, 2) { _ = n + 1 }`:                                      "",
		`mpreg.NewRequest().Add(string(Charge), "ada", Money{1})`:                                    "",

		`Charge.Register(s, func(context.Context, string, int64) (string, error) { panic(0) }, nil)`: "in argument to Charge.Register",
		`Charge.Register(s, func(context.Context, string, Money) (int, error) { panic(0) }, nil)`:    "in argument to Charge.Register",
		`Charge.Register(s, func(string, Money) (string, error) { panic(0) }, nil)`:                  "in argument to Charge.Register",
		`Count.Register(s, func(context.Context, ...int) ([]int, error) { panic(0) }, nil)`:          "in argument to Count.Register",
		`Charge.Bind(c)(ctx, "ada", 1999)`:                                                           "as Money value",
		`Charge.Bind(c)(ctx, "ada")`:                                                                 "not enough arguments",
		`Count.Bind(c)(ctx, 1, "2")`:                                                                 "as int value",
		`var n int; n, _ = Charge.Bind(c)(ctx, "ada", Money{1}); _ = n`:                              "as int value in",
	} {
		file, err := parser.ParseFile(fset, "p.go", program+statement+"}", 0)
		testkit.Must(t, err)
		_, err = checker.Check("p", fset, []*ast.File{file}, nil)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", statement, err, want)
		}
	}
}
