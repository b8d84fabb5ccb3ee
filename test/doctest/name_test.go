package doctest_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/config"
)

// exported returns the top-level names of a package in the repository. A function
// with one result maps to the name of that result's type.
func exported(t *testing.T, directory string) map[string]string {
	t.Helper()
	names := map[string]string{}
	noTests := func(f fs.FileInfo) bool { return !strings.HasSuffix(f.Name(), "_test.go") }
	entries, err := os.ReadDir(filepath.Join(root, directory))
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil || filepath.Ext(entry.Name()) != ".go" || !noTests(info) {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, directory, entry.Name()), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			declared(declaration, names)
		}
	}
	return names
}

func declared(declaration ast.Decl, names map[string]string) {
	switch d := declaration.(type) {
	case *ast.FuncDecl:
		if d.Recv != nil {
			return
		}
		names[d.Name.Name] = ""
		if r := d.Type.Results; r != nil && len(r.List) == 1 {
			if result, ok := r.List[0].Type.(*ast.Ident); ok {
				names[d.Name.Name] = result.Name
			}
		}
	case *ast.GenDecl:
		for _, spec := range d.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				names[s.Name.Name] = ""
			case *ast.ValueSpec:
				for _, name := range s.Names {
					names[name.Name] = ""
				}
			}
		}
	}
}

// removedNames are the names that only the previous release has. .ci/api requires an upgrade step to spell each of them.
var removedNames = map[string]bool{"mpreg.Isolated": true}

// TestNames: each mpreg.X, mpregtest.X and mpreggrpc.X in the documents exists. A page with Python code may also
// name what the Python package exports.
func TestNames(t *testing.T) {
	name := regexp.MustCompile(`\b(mpreg|mpregtest|mpreggrpc)\.([A-Z]\w*)`)
	packages := map[string]map[string]string{"mpreg": exported(t, "."), "mpregtest": exported(t, "mpregtest"), "mpreggrpc": exported(t, "mpreggrpc")}
	_, pythonNames, _ := strings.Cut(read(t, "clients/python/mpreg/__init__.py").text, "__all__")
	found := 0
	for _, d := range documents(t) {
		text := d.text
		for _, script := range d.blocks("python") { // whose mpreg is another one
			text = strings.Replace(text, script, "", 1)
		}
		for _, match := range name.FindAllStringSubmatch(text, -1) {
			found++
			inPython := match[1] == "mpreg" && d.blocks("python") != nil && strings.Contains(pythonNames, `"`+match[2]+`"`)
			isRemoval := d.name == "docs/UPGRADING.md" && removedNames[match[0]]
			if _, ok := packages[match[1]][match[2]]; !ok && !inPython && !isRemoval {
				t.Errorf("%s names %s, which is not there", d.name, match[0])
			}
		}
	}
	if found == 0 {
		t.Error("no names found")
	}
}

// TestFiles: each file of the repository that the documents name exists.
func TestFiles(t *testing.T) {
	file := regexp.MustCompile("`((?:[a-z]+/)*[a-z_]+\\.(?:go|md|py|js))`")
	for _, d := range documents(t) {
		for _, match := range file.FindAllStringSubmatch(d.text, -1) {
			var found bool
			for _, directory := range []string{".", "docs", "internal/gossip"} {
				_, err := os.Stat(filepath.Join(root, directory, match[1]))
				found = found || err == nil
			}
			if !found {
				t.Errorf("%s names the file %s, which is not there", d.name, match[1])
			}
		}
	}
}

// TestVariables: docs/reference/configuration.md lists every variable with its field, and
// no document mentions an unknown variable.
func TestVariables(t *testing.T) {
	want := map[string]string{}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[mpreg.Config]()) {
		want["MPREG_"+field.Tag.Get("env")] = field.Name
	}
	got := map[string]string{}
	row := regexp.MustCompile("(?m)^\\| `(MPREG_\\w+)` \\| `(\\w+)` \\|")
	for _, match := range row.FindAllStringSubmatch(read(t, "docs/reference/configuration.md").text, -1) {
		got[match[1]] = match[2]
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("variables and fields (-Config +docs/reference/configuration.md):\n%s", diff)
	}
	commandLine := []string{"MPREG_URL", "MPREG_TOKEN", "MPREG_CA", "MPREG_ACCESS", "MPREG_CONTEXT", "MPREG_CONTEXT_FILE", "MPREG_SUPERVISED"}
	for _, d := range documents(t) {
		for _, variable := range regexp.MustCompile(`MPREG_\w+`).FindAllString(d.text, -1) {
			if want[variable] == "" && !slices.Contains(commandLine, variable) && !strings.HasPrefix(variable, "MPREG_TEST_") {
				t.Errorf("%s has %s, which no program reads", d.name, variable)
			}
		}
	}
}

// TestDefaults: docs/reference/configuration.md shows the defaults that a node uses.
func TestDefaults(t *testing.T) {
	// Only the environment has a default port.
	defaults, err := config.Resolve(config.Config{Port: mpreg.DefaultPort}, new(config.ServerOptions))
	if err != nil {
		t.Fatal(err)
	}
	text := read(t, "docs/reference/configuration.md").text
	for field, value := range reflect.ValueOf(defaults).Fields() {
		if value.IsZero() && (value.Kind() == reflect.String || value.Kind() == reflect.Slice) {
			continue // there is no default, or the page describes it in words
		}
		cell := regexp.MustCompile("\\| `" + field.Name + "` \\| ([^|]*) \\|").FindStringSubmatch(text)
		if cell == nil {
			t.Errorf("%s has no default", field.Name)
			continue
		}
		if want := spellings(value); !slices.Contains(want, strings.NewReplacer("`", "", ",", "").Replace(cell[1])) {
			t.Errorf("the default of %s is %s, want one of %q", field.Name, cell[1], want)
		}
	}
}

// spellings returns the ways in which the manual may write the value of a setting.
func spellings(value reflect.Value) []string {
	if !value.CanInt() {
		return []string{fmt.Sprint(value)}
	}
	if value.IsZero() {
		return []string{"off", "automatic"}
	}
	if d, ok := reflect.TypeAssert[time.Duration](value); ok {
		return []string{fmt.Sprint(d.Seconds(), " s")}
	}
	n := float64(value.Int())
	return []string{fmt.Sprint(value), fmt.Sprint(n/(1<<10), " KiB"), fmt.Sprint(n/(1<<20), " MiB"), fmt.Sprint(n/(1<<30), " GiB")}
}

// TestOptions: docs/reference/configuration.md lists every option.
func TestOptions(t *testing.T) {
	text := read(t, "docs/reference/configuration.md").section(t, "Options").text
	found := 0
	for name, result := range exported(t, ".") {
		if !slices.Contains([]string{"Option", "ServerOption", "ClientOption", "CallOption", "IdempotentOption"}, result) {
			continue
		}
		found++
		if !strings.Contains(text, "`"+name+"`") {
			t.Errorf("the option %s is missing", name)
		}
	}
	if found == 0 {
		t.Error("no options found")
	}
}
