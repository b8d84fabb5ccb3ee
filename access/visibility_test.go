package access_test

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// guarded returns a node with an access file. It is not running yet.
func guarded(t *testing.T, cfg mpreg.Config, log *testkit.Journal, entries ...string) *mpreg.Server {
	t.Helper()
	return nodetest.NewServer(t, cfg, guard(t, log, entries...)...)
}

// guard returns the options that enforce an access file.
func guard(t *testing.T, log *testkit.Journal, entries ...string) []mpreg.ServerOption {
	t.Helper()
	name := filepath.Join(t.TempDir(), "access.toml")
	write(t, name, entries...)
	file, err := access.Open(name)
	testkit.Must(t, err)
	return file.Options(log.Logger())
}

var errNoSalary = errors.New("no secret salary")

// hiding starts a gateway in front of a node without an access file. Nothing that contains "secret" may reach the
// caller with the token "app". The gateway has the other node hold every intermediate result.
func hiding(t *testing.T) *mpreg.Server {
	t.Helper()
	behind := nodetest.NewServer(t, mpreg.Config{Name: "behind", Resources: []string{"us"}}, mpreg.WithToken("node"))
	mpreg.RegisterError(2701, errNoSalary)
	testkit.Must(t, behind.Register("open", func() {}, "eu"))
	testkit.Must(t, behind.Register("payroll", mpreg.Func(func() {}, mpreg.Doc("secret")), "secret-1"))
	testkit.Must(t, behind.Register("pad", func(s string) []string { return []string{s, strings.Repeat("x", 1<<10)} }))
	nodetest.Run(t, behind)
	options := guard(t, new(testkit.Journal),
		entry("node", "node", "node = true"),
		entry("app", "app", `call = ["open", "pad", "echo"]`),
		entry("lister", "lister", `call = ["open", "pad", "mpreg.functions"]`),
		entry("describer", "describer", `call = ["pad", "mpreg.describe"]`),
		entry("monitor", "monitor", `call = ["mpreg.peers", "mpreg.providers"]`),
		entry("eu", "eu", "call = ['*']\nat = ['eu']"),
		entry("nowhere", "nowhere", "call = ['*']\nat = []"),
		entry("ops", "ops", `call = ["mpreg.*"]`))
	s := nodetest.Serve(t, mpreg.Config{Name: "gateway", Peers: []string{behind.URL()}, KeepBytes: 1}, append(options, mpreg.WithToken("node"))...)
	nodetest.Acquainted(t, s, behind)
	return s
}

func TestListingsAreFiltered(t *testing.T) {
	s := hiding(t)
	ways := map[string]func(c *mpreg.Client, function string) (mpreg.Value, error){
		"call": func(c *mpreg.Client, function string) (mpreg.Value, error) { return c.Call(t.Context(), function) },
		"stream": func(c *mpreg.Client, function string) (mpreg.Value, error) {
			for item, err := range c.Stream(t.Context(), function) {
				return item, err
			}
			return mpreg.Value{}, io.EOF
		},
		"intermediate": func(c *mpreg.Client, function string) (v mpreg.Value, err error) {
			r := mpreg.NewRequest()
			echo := r.Add("echo", r.Add(function))
			response, err := c.Do(t.Context(), r.Return(echo))
			if err != nil {
				return v, err
			}
			return response.Value(echo)
		},
	}
	routes := map[string]mpreg.CallOption{"local": mpreg.At(), "pinned": mpreg.OnNode("behind"), "by loc": mpreg.At("us")}
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		for token, seesAll := range map[string]bool{"app": false, "ops": true} {
			client := nodetest.Connect(t, s.URL(), mpreg.WithToken(token), mpreg.WithCodec(c))
			for way, call := range ways {
				for route, option := range routes {
					if seesAll && way == "intermediate" {
						continue // it may not call echo
					}
					v, err := call(client.With(option), "mpreg.functions")
					text := string(v.Bytes()) // CBOR has strings verbatim too
					if err != nil || !strings.Contains(text, "open") ||
						strings.Contains(text, "secret") != seesAll || strings.Contains(text, "payroll") != seesAll {
						t.Errorf("as %s, %s, %s, %s: %s, %v", token, c.Name(), way, route, text, err)
					}
				}
			}
		}
	}
}

// A built-in function that an entry grants returns everything.
func TestGrantedListingsAreComplete(t *testing.T) {
	monitor := nodetest.Connect(t, hiding(t).URL(), mpreg.WithToken("monitor"))
	for _, client := range []*mpreg.Client{monitor, monitor.With(mpreg.OnNode("behind"))} {
		if v, err := client.Call(t.Context(), "mpreg.peers"); !strings.Contains(string(v.Bytes()), "payroll") {
			t.Errorf("mpreg.peers: %v, %v", v, err)
		}
		if list, err := mpreg.Call[[]mpreg.Provider](t.Context(), client, "mpreg.providers", "payroll"); len(list) != 1 {
			t.Errorf("mpreg.providers: %v, %v", list, err)
		}
	}
}

func TestHiddenFunctionsOverHTTP(t *testing.T) {
	s := hiding(t)
	fanOut := func(options string) string {
		return `{"refs":"strict","cmds":[{"name":"a","fun":"payroll",` + options + `}]}`
	}
	for _, row := range []struct {
		route, body string
		status      int
		want        string
	}{
		{"GET /openapi.json?", "", 200, "/call/open"},
		{"POST /call/mpreg.functions?", "", 200, "open"},
		{"POST /call/mpreg.describe?", `["open"]`, 200, "open"},
		{"POST /call/mpreg.describe?", `["mpreg.functions"]`, 200, "Lists"},
		{"POST /call/mpreg.describe?", `["payroll"]`, 403, "may not call"},
		{"POST /call/mpreg.describe?", `[1]`, 400, "function name"},
		{"POST /call/payroll?at=elsewhere&", "", 403, "may not call"},
		{"POST /run?", fanOut(`"at_each":["*"]`), 400, `with Optional"`}, // and not the number of shards
		{"POST /run?", fanOut(`"at_each":["*"],"require_shards":1`), 403, "may not call"},
		{"POST /run?", fanOut(`"at_each":["none*"],"require_shards":1`), 403, "may not call"},
		{"POST /run?envelope=true&", fanOut(`"at_each":["*"],"optional":{}`), 200, "may not call"},
		{"POST /run?", fanOut(`"at_each":["x"],"require_shards":2,"optional":{}`), 403, "may not call"},
	} {
		for _, query := range []string{"", "node=behind"} {
			method, path, _ := strings.Cut(row.route+query, " ")
			request, err := http.NewRequestWithContext(t.Context(), method, "http"+strings.TrimPrefix(s.URL(), "ws")+strings.TrimRight(path, "?&"), strings.NewReader(row.body))
			testkit.Must(t, err)
			request.Header.Set("Authorization", "Bearer app")
			response, err := http.DefaultClient.Do(request)
			testkit.Must(t, err)
			body, err := io.ReadAll(response.Body)
			testkit.Must(t, errors.Join(err, response.Body.Close()))
			if text := fmt.Sprint(response.Header, string(body)); response.StatusCode != row.status || !strings.Contains(text, row.want) || strings.Contains(text, "secret") {
				t.Errorf("%s %s: got %s %s, want %d with %q and no hidden function", path, row.body, response.Status, body, row.status, row.want)
			}
		}
	}
}

// TestBodyRevealsNoHiddenFunction sends lines, which are valid only as an input stream.
func TestBodyRevealsNoHiddenFunction(t *testing.T) {
	s := guarded(t, mpreg.Config{}, new(testkit.Journal), entry("app", "app", `call = ["echo"]`))
	s.MustRegister("hidden", func(iter.Seq2[int, error]) {})
	nodetest.Run(t, s)
	post := func(function string) int {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http"+strings.TrimPrefix(s.URL(), "ws")+"/call/"+function, strings.NewReader("1\n2\n"))
		testkit.Must(t, err)
		request.Header = http.Header{"Authorization": {"Bearer app"}, "Content-Type": {"application/x-ndjson"}}
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		testkit.Must(t, response.Body.Close())
		return response.StatusCode
	}
	if hidden, unknown := post("hidden"), post("unknown"); hidden != unknown {
		t.Errorf("a hidden function has status %d, and an unknown one %d", hidden, unknown)
	}
}

// The gateway sees only the placeholder of an argument that another node holds.
func TestDescribeWithHeldArgument(t *testing.T) {
	r, err := mpreg.ParseRequest([]byte(`{"node":"behind","refs":"strict","return":["b"],"cmds":[
		{"name":"a","fun":"pad","args":["payroll"]},
		{"name":"b","fun":"mpreg.describe","args":["open"],"refs":{"/args/0":["a","0"]}}]}`))
	testkit.Must(t, err)
	s := hiding(t)
	for _, token := range []string{"app", "lister"} {
		response, err := nodetest.Connect(t, s.URL(), mpreg.WithToken(token)).Do(t.Context(), r)
		if !errors.Is(err, mpreg.PermissionDenied) || !strings.Contains(err.Error(), "large result") {
			t.Errorf("as %s: got %+v, %v", token, response, err)
		}
	}
	if _, err := nodetest.Connect(t, s.URL(), mpreg.WithToken("describer")).Do(t.Context(), r); err != nil {
		t.Errorf("with a grant of mpreg.describe: %v", err)
	}
}

// TestRoutingCannotBypassLocs reaches the loc "us" in every way, with and without naming it.
func TestRoutingCannotBypassLocs(t *testing.T) {
	s := hiding(t)
	for _, token := range []string{"eu", "nowhere"} {
		client := nodetest.Connect(t, s.URL(), mpreg.WithToken(token))
		for name, option := range map[string]mpreg.CallOption{
			"no loc": mpreg.At(), "loc": mpreg.At("eu"), "prefer": mpreg.Prefer("eu"), "key": mpreg.Key(1), "node": mpreg.OnNode("behind"),
		} {
			if _, err := client.With(option).Call(t.Context(), "open"); !errors.Is(err, mpreg.PermissionDenied) {
				t.Errorf("%s, %s: got %v; want permission_denied", token, name, err)
			}
		}
		for _, shard := range []string{"eu", "e*"} {
			r := mpreg.NewRequest()
			r.Add("open").AtEach(shard).RequireShards(1)
			if _, err := client.Do(t.Context(), r); !errors.Is(err, mpreg.PermissionDenied) {
				t.Errorf("%s, at each %s: %v", token, shard, err)
			}
		}
		r := mpreg.NewRequest()
		r.Add("open").AtResult("", r.Add("echo", "eu"))
		if _, err := client.Do(t.Context(), r); !errors.Is(err, mpreg.PermissionDenied) || !strings.Contains(err.Error(), `"open"`) {
			t.Errorf("%s, loc from a result: %v", token, err)
		}
		if _, err := client.With(mpreg.OnNode("behind")).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.PermissionDenied) {
			t.Errorf("%s, built-in function on a node with resources: %v", token, err)
		}
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("%s, function without locs: %v", token, err)
		}
	}
}

func TestOpenAPIListsErrorsOnlyWithAllFunctions(t *testing.T) {
	s := hiding(t)
	for token, want := range map[string]bool{"app": false, "ops": true} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/openapi.json", nil)
		request.Header.Set("Authorization", "Bearer "+token)
		response := httptest.NewRecorder()
		s.HTTP().ServeHTTP(response, request)
		if text := response.Body.String(); response.Code != http.StatusOK || strings.Contains(text, errNoSalary.Error()) != want {
			t.Errorf("as %s: got %s, want the error in it: %t", token, text, want)
		}
	}
}
