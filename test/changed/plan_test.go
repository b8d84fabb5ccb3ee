package main

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/testkit"
)

// sample returns a small repository, as load would.
func sample(t *testing.T) repository {
	t.Helper()
	tree, r := make(fstest.MapFS), make(repository)
	add := func(p pkg, source string) {
		if p.module == "" {
			p.module = "."
		}
		p.hasTests = true
		r[p.dir] = &p
		tree[strings.TrimPrefix(p.dir+"/a_test.go", "./")] = &fstest.MapFile{Data: []byte("package a\n" + source)}
	}
	add(pkg{dir: ".", imports: []string{"low"}}, "")
	add(pkg{dir: "low", imports: []string{"gone"}}, `var _ = "../docs/spec/*.md"`)
	add(pkg{dir: "ui", embeds: []string{"ui/files"}}, `var _, _, _ = "/docs", "*/*", "NOTICE"`)
	add(pkg{dir: "cmd/tool", command: true, imports: []string{"ui"}}, "")
	add(pkg{dir: "helper", testImports: []string{"low"}}, "")
	add(pkg{dir: "user", imports: []string{"helper"}}, `var _ = testkit.Root("data", name)`)
	add(pkg{dir: "test/long", long: true}, `var _, _ = build("../../cmd/tool"), testkit.Python(t)`)
	add(pkg{dir: "test/scripts"}, `var _ = filepath.Join("..", "..", "low", "testdata")`)
	add(pkg{dir: "test/kubetest", long: true}, "")
	add(pkg{dir: "test/doctest"}, `var _ = "../../other/"`)
	add(pkg{dir: "nested", module: "nested", imports: []string{"."}}, "")
	tree["test/scripts/testdata/run.mjs"] = &fstest.MapFile{Data: []byte(`import "../../../sdk/a.mjs";`)}
	tree["test/scripts/testdata/main.go"] = &fstest.MapFile{Data: []byte(`package main; import "` + modulePath + `/user"`)}
	for _, p := range r {
		var err error
		p.mentions, err = scan(tree, p.dir)
		testkit.Must(t, err)
	}
	return r
}

func (p *plan) dirs() (dirs []string) {
	for _, q := range p.run {
		dirs = append(dirs, q.dir)
	}
	slices.Sort(dirs)
	return dirs
}

func TestSelection(t *testing.T) {
	const everything = ". cmd/tool helper low nested test/long test/scripts ui user"
	r := sample(t)
	for _, c := range []struct{ name, files, want string }{
		{"nothing", "", ""},
		{"importers, but not those of a test", "low/a.go", ". helper low nested"},
		{"test file", "low/a_test.go", "low"},
		{"testdata", "low/testdata/deep/a.go", "low test/scripts"},
		{"Markdown in testdata", "ui/testdata/a.md", "ui"},
		{"embedded file, in a command that a suite builds", "ui/files/a/b.css", "cmd/tool test/long ui"},
		{"other file of a package", "ui/tsconfig.json", "ui"},
		{"test of a command", "cmd/tool/a_test.go", "cmd/tool"},
		{"import of a program in testdata", "user/a.go", "test/scripts user"},
		{"import of a script", "sdk/a.mjs", "test/scripts"},
		{"directory with a variable name", "data/a.yaml", "user"},
		{"SDK", "clients/python/a.py", "test/long"},
		{"page", "docs/a.md low/README.md", ""},
		{"page that a test reads", "docs/spec/a.md", "low"},
		{"workflow", ".github/workflows/a.yml", ""},
		{"renamed file", "helper/a.go ui/a.go", "cmd/tool helper test/long test/scripts ui user"},
		{"nested module", "nested/go.sum", "nested"},
		{"main module", "go.mod", everything},
		{"deleted package", "gone/a.go", everything},
		{"checks", ".ci/README.md", everything},
		{"unknown file", "a.txt", everything},
		{"unknown file that is also a word", "NOTICE", everything},
		{"unknown file that only doctest names", "other/a.txt", everything},
		{"unknown changes", ".", everything},
	} {
		want := append(strings.Fields(c.want), "test/doctest")
		slices.Sort(want)
		if diff := cmp.Diff(want, r.plan(strings.Fields(c.files), false).dirs()); diff != "" {
			t.Errorf("%s: packages for %q (-want +got):\n%s", c.name, c.files, diff)
		}
	}
}

func TestSteps(t *testing.T) {
	const anyGo = "further race-long concurrency\nfurther platforms sockets, files and processes\n"
	r := sample(t)
	for _, c := range []struct {
		files string
		short bool
		want  string
	}{
		{"docs/a.md", false, "test . ./test/doctest\n"},
		{".github/workflows/a.yml", false, "install actionlint\nlint workflows\ntest . ./test/doctest\n"},
		{"sdk/a.mjs", false, "install npm\nlint javascript\ntest . ./test/doctest ./test/scripts\n"},
		{"clients/python/a.py", false, "install python\ninstall python_packages\nlint python\ntest . ./test/long ./test/doctest\n"},
		{"clients/python/a.py", true, "test . ./test/doctest\n"},
		{"a.go b.go", false, "install golangci\nlint go\nlint-packages . .\ntest . ./test/doctest .\ntest nested .\n" + anyGo},
		{"nested/a.go nested/go.mod", false, "install golangci\nlint go\ntest . ./test/doctest\ntest nested .\n" + anyGo},
		{"deploy/a.yaml", false, "test . ./test/doctest\nfurther kubernetes shutdown, the files in deploy and the Kubernetes tutorial\n"},
	} {
		if diff := cmp.Diff(c.want, r.plan(strings.Fields(c.files), c.short).steps()); diff != "" {
			t.Errorf("steps for %q, short %t (-want +got):\n%s", c.files, c.short, diff)
		}
	}
}

func TestPlanGivesReasons(t *testing.T) {
	const want = `test .             imports low
test helper        its tests import low
test low           low/a.go changed
test nested        imports the root package
test test/doctest  reads the whole repository
lint go            low/a.go changed
install, if missing: golangci
`
	if diff := cmp.Diff(want, sample(t).plan([]string{"low/a.go"}, false).String()); diff != "" {
		t.Errorf("plan (-want +got):\n%s", diff)
	}
}
