package integrations_test

import (
	"bytes"
	"context"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	// This import keeps the requirement of the generated Go client in go.mod.
	_ "github.com/oapi-codegen/runtime"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

type growth struct {
	Rate  float64 `json:"rate"`
	Years int     `json:"years"`
}

type order struct {
	ID      int64          `json:"id" validate:"required"`
	Due     time.Time      `json:"due"`
	Within  time.Duration  `json:"within"`
	Note    *string        `json:"note"`
	Lines   []growth       `json:"lines"`
	Labels  map[string]int `json:"labels,omitempty"`
	Extra   any            `json:"extra"`
	Receipt []byte         `json:"receipt"`
	Next    *order         `json:"next"`
}

type shortage struct {
	Left int `json:"left"`
}

func (shortage) Error() string { return "too few are left" }

// describedAPI serves functions with signatures and names of every kind under a prefix, and writes their
// OpenAPI document to dir. It returns the base URL, and that of the node's websocket.
func describedAPI(t *testing.T, dir string) (base, websocket string) {
	t.Helper()
	mpreg.RegisterError(4002, shortage{})
	s := nodetest.NewServer(t, mpreg.Config{})
	for name, fn := range map[string]any{
		"add":     func(a, b int) int { return a + b },
		"third":   func(x float64) float64 { return x / 3 },
		"grow":    func(start float64, g growth) float64 { return start * (1 + g.Rate*float64(g.Years)) },
		"years":   func(g growth) int { return g.Years },
		"keys":    func(k mpreg.Kwargs) int { return len(k) },
		"join":    func(times int, parts ...string) string { return strings.Repeat(strings.Join(parts, ""), times) },
		"place":   func(o order) order { return o },
		"same":    func(v any) any { return v },
		"ticks":   func() iter.Seq2[any, error] { return func(func(any, error) bool) {} },
		"ping":    func() {},
		"fail":    func() error { return mpreg.Errorf(4001, "out of stock") },
		"reserve": func() error { return shortage{3} },
		"tenant":  func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Headers["tenant"] },
		"count":   func(int) iter.Seq2[int, error] { return func(func(int, error) bool) {} },
		"sum":     func(iter.Seq2[int, error]) {},
		"store": func(name string, body io.Reader) (string, error) {
			text, err := io.ReadAll(body)
			return name + ":" + string(text), err
		},
	} {
		testkit.Must(t, s.Register(name, fn))
	}
	testkit.Must(t, s.Register("mixed", func(int) int { return 1 }, "v1"))
	testkit.Must(t, s.Register("mixed", func(string, bool) string { return "2" }, "v2"))
	for _, name := range []string{
		"run", "sum.upload", "get_user", "getUser", "ping.with_body", "error", "type", "1st", "+", "größe", "数据", "a/b", "50 {off}", `say "hi"`,
	} {
		testkit.Must(t, s.Register(name, mpreg.Func(func() string { return name }, mpreg.Doc("Returns its name. */ `"))))
	}
	nodetest.Run(t, s)
	const text, limit = `{"type":"string","title":"text"}`, `{"type":"integer","title":"limit","default":5}`
	testkit.RegisterWorker(t, s.URL(), `{"fun":"search","schema":{"params":[`+text+`,`+limit+`],"result":{"type":"boolean"},`+
		`"keywords":{"type":"object","properties":{"text":`+text+`,"limit":`+limit+`},"additionalProperties":false}}},{"fun":"undeclared"},`+
		`{"fun":"rank","schema":{"params":[`+text+`,`+limit+`],"keywords":{"type":"object","required":["by"],`+
		`"properties":{"text":`+text+`,"limit":`+limit+`,"by":{"type":"boolean"}},"additionalProperties":false}}},`+
		`{"fun":"crop","schema":{"params":[`+text+`,{"type":"integer","title":"width"},`+limit+`],"keywords":{"type":"object",`+
		`"properties":{"text":`+text+`,"width":{"type":"integer"},"limit":`+limit+`},"additionalProperties":false}}},`+
		`{"fun":"size","input":{"position":0,"bytes":true},"schema":{"params":[{"type":"string","contentEncoding":"base64"}]}}`)
	web := httptest.NewServer(http.StripPrefix("/rpc", s.HTTP()))
	t.Cleanup(web.Close)
	_, document := send(t, web.Client(), http.MethodGet, web.URL+"/rpc/openapi.json", "")
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "openapi.json"), []byte(document), 0o600))
	return web.URL + "/rpc", s.URL()
}

// clientOutput is what the programs in testdata print.
const clientOutput = `add 3
third 0.3333333333333333
grow 200
years 4
keys 2
join abab
place 7
tenant acme
store f:text
a/b
50 {off}
fail 422 4001 yes
run 200
`

// run runs a program in dir and returns its standard output.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", cmd, err, out, &stderr)
	}
	return string(out)
}

// TestGoClient runs testdata/goclient with a client that oapi-codegen generates.
func TestGoClient(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata/goclient")))
	base, _ := describedAPI(t, dir)
	client := filepath.Join(dir, "client.go")
	run(t, ".", "go", "tool", "oapi-codegen", "-generate", "types,client", "-package", "main", "-o", client, filepath.Join(dir, "openapi.json"))
	if diff := cmp.Diff(clientOutput, run(t, ".", "go", "run", client, filepath.Join(dir, "main.go"), base)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// TestTypeScriptClient runs testdata/typescript with the types that openapi-typescript generates.
func TestTypeScriptClient(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "MPREG_TEST_NPM", "npm")
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata/typescript")))
	base, websocket := describedAPI(t, dir)
	for _, name := range []string{"mpreg.mjs", "mpreg.d.mts"} {
		sdk, err := os.ReadFile(testkit.Root("clients", "js", name))
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(dir, name), sdk, 0o600))
	}
	run(t, dir, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
	run(t, dir, "node_modules/.bin/openapi-typescript", "openapi.json", "-o", "api.ts")
	run(t, dir, "node_modules/.bin/tsc", "--strict", "--target", "es2022", "--module", "nodenext", "--skipLibCheck", "main.ts", "websocket.ts")
	if diff := cmp.Diff(clientOutput, run(t, dir, "node", "main.js", base)); diff != "" {
		t.Errorf("openapi-fetch (-want +got):\n%s", diff)
	}
	const want = "3 200 200 4 7\nf:text f:blob a/b 50 {off}\n3\n200\n"
	if diff := cmp.Diff(want, run(t, dir, "node", "--experimental-websocket", "websocket.js", websocket)); diff != "" {
		t.Errorf("the websocket client (-want +got):\n%s", diff)
	}
}

// TestPythonClient runs testdata/python with the models that datamodel-codegen generates, by the command in the guide.
func TestPythonClient(t *testing.T) {
	t.Parallel()
	generator := testkit.Program(t, "MPREG_TEST_CODEGEN", "datamodel-codegen")
	python := testkit.CurrentPython(t, "pydantic")
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS("testdata/python")))
	_, websocket := describedAPI(t, dir)
	guide, err := os.ReadFile(testkit.Root("docs", "guides", "http.md"))
	testkit.Must(t, err)
	_, command, _ := strings.Cut(string(guide), "\ndatamodel-codegen ")
	command, _, _ = strings.Cut(command, "\n")
	run(t, dir, generator, strings.Fields(command)...)
	out, err := python.Command(t.Context(), filepath.Join(dir, "main.py"), websocket).CombinedOutput()
	if want := "Order 7 2000000000 b'test' 8 0.5 1\n{'id': 1} b'test'\nshortage 3\n"; string(out) != want || err != nil {
		t.Errorf("got %s, %v, want %s", out, err, want)
	}
}
