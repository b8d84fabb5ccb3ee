package contracttest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// TestVerdicts builds two releases of a service that has all changes. Where the contract test passes, calls between them must
// give the right value in both directions. Where it fails, a call must show why.
func TestVerdicts(t *testing.T) {
	testkit.SkipIfShort(t, "building two programs")
	before, after := build(t, false), build(t, true)
	contracts := "CONTRACTS=" + t.TempDir()
	if out := run(t, before, "TestContract", contracts); strings.Contains(out, "--- PASS") {
		t.Fatalf("a contract test passes without its file:\n%s", out)
	}
	if out := run(t, before, "TestContract", contracts); strings.Contains(out, "FAIL") || strings.Contains(out, "recorded") {
		t.Fatalf("without a change:\n%s", out)
	}
	verdicts := run(t, after, "TestContract", contracts)
	oldURL := serve(t, before)
	unchanged, forward, backward := call(t, before, oldURL), call(t, before, serve(t, after)), call(t, after, oldURL)

	for i, c := range changes {
		for kind, ways := range map[string][]string{"generated": {"generated"}, "plain": {"json", "cbor"}} {
			if c.onlyGenerated && kind != "generated" {
				continue
			}
			t.Run(c.name+"/"+kind, func(t *testing.T) {
				name := "TestContract/" + suffix(i) + "/" + kind
				_, said, _ := strings.Cut(verdicts, "=== RUN   "+name+"\n")
				said, _, _ = strings.Cut(said, "=== RUN")
				passes := strings.Contains(verdicts, "--- PASS: "+name+" ")
				if wantPass := c.report == ""; passes != wantPass || !passes && !strings.Contains(said, c.report) {
					t.Errorf("the contract test passes: %t, want %t and %q:\n%s", passes, wantPass, c.report, said)
				}
				var wrong []string
				for _, way := range ways {
					key := suffix(i) + "/" + way
					if unchanged[key] != c.want {
						t.Errorf("%s, without the change: got %s, want %s", way, unchanged[key], c.want)
					}
					if forward[key] != c.want || backward[key] != c.want {
						wrong = append(wrong, fmt.Sprintf("%s: old to new gives %s, and new to old %s", way, forward[key], backward[key]))
					}
				}
				switch {
				case passes && wrong != nil:
					t.Errorf("the contract test passes, but the value is not %s: %q", c.want, wrong)
				case !passes && wrong == nil && c.harmless == "":
					t.Error("the contract test fails, but every call is right")
				}
			})
		}
	}
}

func suffix(i int) string { return "C" + strconv.Itoa(i) }

var (
	methodPattern = regexp.MustCompile(`(?m)^func \(impl\) (\w+)(\((.*?)\) \(.*?\)) \{`)
	paramPattern  = regexp.MustCompile(`, (\w+) `)
)

// source returns the code of a release. It provides each method as a generated function and as a plain one.
func source(isNew bool) string {
	var decls, methods, fields, generated, plain, registrations, table strings.Builder
	for i, c := range changes {
		edit := strings.NewReplacer()
		if isNew {
			edit = strings.NewReplacer(c.edits...)
		}
		expand := func(s string) string { return strings.NewReplacer("#", suffix(i), "'", "`").Replace(edit.Replace(s)) }
		fmt.Fprintln(&decls, expand(c.source))
		var names []string
		for _, m := range methodPattern.FindAllStringSubmatch(expand(c.source), -1) {
			name, signature, params := m[1], m[2], ""
			for _, p := range paramPattern.FindAllStringSubmatch(m[3], -1) {
				params += strconv.Quote(p[1]) + ","
			}
			names = append(names, name)
			fmt.Fprintln(&methods, name+signature)
			fmt.Fprintln(&fields, name, "func"+signature)
			fmt.Fprintf(&generated, "%s: ShopClient{}.%[1]s,\n", name)
			if c.onlyGenerated { // it may have a form that only generated code can call
				fmt.Fprintf(&plain, "%s: ShopClient{}.%[1]s,\n", name)
				continue
			}
			fmt.Fprintf(&plain, "%s: mpreg.Def[func%s](\"plain.%[1]s\").Bind(c),\n", name, signature)
			fmt.Fprintf(&registrations, "s.MustRegister(\"plain.%s\", mpreg.Func(impl{}.%[1]s, mpreg.Params(%s)))\n", name, params)
		}
		fmt.Fprintf(&table, "%q: {%#v, %t, func(ctx context.Context, s stubs) (any, error) { %s }},\n", suffix(i), names, c.onlyGenerated, expand(c.call))
	}
	return fmt.Sprintf(`package shop

import ("context"; "encoding/json"; "fmt"; "net/netip"; "slices"; "time"; "github.com/mpreg/mpreg")

var (_ netip.Addr; _ time.Time; _ json.Number; _ = slices.Max[[]int])

//mpreggen:readonly Shop

type Shop interface {
%s}
type impl struct{}
%s
type stubs struct {
%s}
func generatedStubs() stubs { return stubs{
%s} }
func plainStubs(c *mpreg.Client) stubs { return stubs{
%s} }
func register(s *mpreg.Server) error {
%sreturn RegisterShop(s, impl{})
}
var changes = map[string]struct{ methods []string; onlyGenerated bool; call func(context.Context, stubs) (any, error) }{
%s}
`, &methods, &decls, &fields, &generated, &plain, &registrations, &table)
}

// build returns the path of a release's program, whose roles are the tests in testdata.
func build(t *testing.T, isNew bool) string {
	t.Helper()
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata")))
	return compile(t, dir, "shop.go", source(isNew), []string{"tool", "mpreggen", "-prefix", "generated", "Shop"})
}

// compile adds a file to dir, makes that a module, runs the given go commands, and returns the path of its test binary.
func compile(t *testing.T, dir, file, source string, commands ...[]string) string {
	t.Helper()
	testkit.Must(t, os.WriteFile(filepath.Join(dir, file), []byte(source), 0o600))
	for _, name := range []string{"go.mod", "go.sum"} {
		data, err := os.ReadFile(testkit.Root(name))
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	edit := []string{"mod", "edit", "-module=shop", "-require=github.com/mpreg/mpreg@v0.0.0", "-replace=github.com/mpreg/mpreg=" + testkit.Root()}
	for _, args := range append(append([][]string{edit}, commands...), []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", "shop.exe"}) {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	return filepath.Join(dir, "shop.exe")
}

// run returns the output of a test of a program, which may fail.
func run(t *testing.T, program, test, variable string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, "-test.v", "-test.run", test)
	cmd.Env = append(os.Environ(), variable)
	out, _ := cmd.CombinedOutput()
	return string(out)
}

func serve(t *testing.T, program string) (url string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, "-test.run", "TestServe")
	_, err := cmd.StdinPipe() // Wait closes it
	testkit.Must(t, err)
	out, err := cmd.StdoutPipe()
	testkit.Must(t, err)
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	url, err = bufio.NewReader(out).ReadString('\n')
	testkit.Must(t, err)
	return strings.TrimSpace(url)
}

func call(t *testing.T, program, url string) (outcomes map[string]string) {
	t.Helper()
	out := []byte(run(t, program, "TestCall", "URL="+url))
	if err := json.NewDecoder(bytes.NewReader(out[bytes.IndexByte(out, '\n'):])).Decode(&outcomes); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return outcomes
}
