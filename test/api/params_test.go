package mpreg_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

type pagingOptions struct {
	Limit int    `json:"limit" validate:"omitempty,min=5,max=100"`
	Order string `json:"order" validate:"omitempty,oneof=new old"`
}

func namedTransfer(_ context.Context, from, to string, cents int) (string, error) {
	return fmt.Sprintf("%s>%s:%d", from, to, cents), nil
}

func serveWithParams(t *testing.T) *mpreg.Server {
	t.Helper()
	s := nodetest.Serve(t, mpreg.Config{})
	search := func(text string, o pagingOptions) string { return fmt.Sprint(text, o) }
	for name, fn := range map[string]*mpreg.Function{
		"transfer": mpreg.Func(namedTransfer, mpreg.Params("from", "to", "cents")),
		"search":   mpreg.Func(search, mpreg.Params("text", "options")),
		"find":     mpreg.Func(search, mpreg.Params("text")),
		"sort":     mpreg.Typed(func(o pagingOptions) string { return o.Order }, mpreg.Params("order")),
		"tag":      mpreg.Func(func(id int, k mpreg.Kwargs) string { return fmt.Sprint(id, k) }, mpreg.Params("id", "tags")),
		"join":     mpreg.Func(func(sep string, parts ...string) string { return strings.Join(parts, sep) }, mpreg.Params("sep", "parts")),
		"each":     mpreg.Func(func(all ...pagingOptions) string { return fmt.Sprint(all) }, mpreg.Params("all")),
		"store": mpreg.Func(func(name string, body io.Reader, mode int) (string, error) {
			data, err := io.ReadAll(body)
			return fmt.Sprintf("%s=%s,%d", name, data, mode), err
		}, mpreg.Params("name", "body", "mode")),
	} {
		s.MustRegister(name, fn)
	}
	return s
}

func TestParamsBindKeywords(t *testing.T) {
	type kw = mpreg.Kwargs
	s := serveWithParams(t)
	for _, client := range []*mpreg.Client{s.Client(), nodetest.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))} {
		for _, c := range []struct {
			fn   string
			args []any
			want string
		}{
			{"transfer", []any{"a", "b", 1}, "a>b:1"},
			{"transfer", []any{"a", kw{"cents": 1, "to": "b"}}, "a>b:1"},
			{"transfer", []any{kw{"cents": 1, "to": "b", "from": "a"}}, "a>b:1"},
			{"search", []any{kw{"text": "x"}}, "x{0 }"},
			{"search", []any{kw{"text": "x", "limit": 7}}, "x{7 }"},
			{"search", []any{"x", kw{"limit": 7}}, "x{7 }"},
			{"search", []any{"x", kw{"options": pagingOptions{Limit: 7}}}, "x{7 }"},
			{"find", []any{kw{"text": "x", "limit": 7}}, "x{7 }"},
			{"sort", []any{kw{"order": "new"}}, "new"},
			{"tag", []any{kw{"id": 1, "tags": 2}}, "1 map[tags:2]"},
			{"join", []any{"-", "a", "b"}, "a-b"},
			{"join", []any{kw{"sep": "-"}}, ""},
			{"join", []any{kw{"sep": "-", "parts": []string{"a", "b"}}}, "a-b"},
			{"store", []any{"n", mpreg.Input(strings.NewReader("x")), kw{"mode": 1}}, "n=x,1"},
			{"store", []any{mpreg.Input(strings.NewReader("x")), kw{"name": "n", "mode": 1}}, "n=x,1"},
			{"store", []any{kw{"name": "n", "body": []byte("x"), "mode": 1}}, "n=x,1"},
		} {
			if got, err := mpreg.Call[string](t.Context(), client, c.fn, c.args...); got != c.want || err != nil {
				t.Errorf("%s%v: got %q, %v, want %q", c.fn, c.args, got, err, c.want)
			}
		}
	}
}

func TestParamsRejectBadCalls(t *testing.T) {
	type kw = mpreg.Kwargs
	client := serveWithParams(t).Client()
	for _, c := range []struct {
		fn            string
		args          []any
		keyword, text string
	}{
		{"transfer", []any{"a", kw{"to": "b"}}, "cents", `missing argument "cents"`},
		{"transfer", []any{"a", "b", kw{"cent": 1}}, "cent", `did you mean "cents"?`},
		{"transfer", []any{"a", "b", kw{"to": "c", "cents": 1}}, "to", "both positionally and as a keyword"},
		{"transfer", []any{"a", "b", kw{"cents": "x"}}, "cents", `cannot decode keyword "cents" as int`},
		{"search", []any{kw{"text": "x", "limt": 7}}, "limt", "valid keywords are text, options, limit, order"},
		{"search", []any{kw{"text": "x", "limit": 1}}, "limit", "min=5"},
		{"search", []any{"x", kw{"options": pagingOptions{Limit: 1}}}, "options", `invalid keyword "options"`},
		{"search", []any{"x", kw{"options": nil, "limit": 7}}, "options", "use one form"},
		{"search", []any{kw{"limit": 7}}, "text", "missing argument"},
		{"search", []any{"x", nil, kw{"limit": 7}}, "", "use one form"},
		{"search", []any{"x", nil, 1, kw{"limit": 7}}, "", "got 3"},
		{"join", []any{"-", "a", kw{"parts": []string{"b"}}}, "parts", "use one form"},
		{"join", []any{"-", kw{"parts": "b"}}, "parts", "as []string"},
		{"each", []any{kw{"all": []pagingOptions{{Limit: 1}}}}, "all", "min=5"},
	} {
		_, err := client.Call(t.Context(), c.fn, c.args...)
		e := nodetest.AsError(t, err)
		keyword, _ := e.Details["keyword"].(string)
		if e.Code != mpreg.InvalidArgument || e.Executed != mpreg.ExecutedNo || keyword != c.keyword || !strings.Contains(e.Message, c.text) {
			t.Errorf("%s%v: got %v with keyword %q, want %q with %q", c.fn, c.args, e, keyword, c.text, c.keyword)
		}
	}
}

func TestParamsAreCheckedAtRegistration(t *testing.T) {
	var r mpreg.Registry
	for want, fn := range map[string]*mpreg.Function{
		"got 0 for 3":       mpreg.Func(namedTransfer, mpreg.Params()),
		"got 2 for 3":       mpreg.Func(namedTransfer, mpreg.Params("a", "b")),
		"got 4 for 3":       mpreg.Func(namedTransfer, mpreg.Params("ctx", "a", "b", "c")),
		"used twice":        mpreg.Func(namedTransfer, mpreg.Params("a", "b", "a")),
		"is empty":          mpreg.Func(namedTransfer, mpreg.Params("a", "", "c")),
		"control character": mpreg.Func(namedTransfer, mpreg.Params("a\x00b", "c")),
		"also a keyword":    mpreg.Func(func(int, pagingOptions) {}, mpreg.Params("limit")),
	} {
		wantErrorText(t, r.Register("f", fn), want)
	}
}

func TestParamsInGraphs(t *testing.T) {
	r := mpreg.NewRequest()
	cents := r.Add("echo", 5)
	last := r.Add("transfer", "a", mpreg.Kwargs{"to": r.Add("echo", "b")}).Put("cents", cents)
	response, err := serveWithParams(t).Client().Do(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := mpreg.Get[string](response, last); got != "a>b:5" {
		t.Errorf("got %q, %v; want %q", got, err, "a>b:5")
	}
}

// Nodes 1 to 5 provide the function, and only the last has names.
func TestParamsOnSomeProviders(t *testing.T) {
	const transfer mpreg.Def[func(context.Context, string, string, int) (string, error)] = "transfer"
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		count := func(next mpreg.Invoker) mpreg.Invoker {
			return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
				attempts.Add(1)
				return next(ctx, inv)
			}
		}
		cluster := mpregtest.NewCluster(t, 6, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			switch i {
			case 0:
				return nil
			case 5:
				return transfer.Register(s, namedTransfer, nil, mpreg.Params("from", "to", "cents"))
			}
			return transfer.Register(s, namedTransfer, nil)
		}), mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithInterceptors(count)} }))
		for node := range 6 {
			client := cluster.ClientOf([]int{node})
			attempts.Store(0)
			if got, err := mpreg.Call[string](t.Context(), client, "transfer", "a", mpreg.Kwargs{"to": "b", "cents": 1}); got != "a>b:1" {
				t.Errorf("through node %d: got %q, %v", node, got, err)
			}
			_, err := client.Call(t.Context(), "transfer", "a", "b", 0.5)
			wantErrorText(t, err, "cannot decode args[2]")
			if n := attempts.Load(); n != 2 {
				t.Errorf("through node %d: two calls took %d attempts", node, n)
			}
			if err := transfer.Check(t.Context(), client); err != nil {
				t.Error(err)
			}
		}
		list, err := mpreg.Call[[]mpreg.Description](t.Context(), cluster.ClientOf([]int{0}), "mpreg.describe", "transfer")
		if len(list) != 1 || !strings.Contains(string(list[0].Params[2]), `"title":"cents"`) {
			t.Errorf("got %+v, %v", list, err)
		}
	})
}

func fetchText(t *testing.T, s *mpreg.Server, method, path, contentType, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http"+strings.TrimPrefix(s.URL(), "ws")+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", contentType)
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestParamsOverHTTP(t *testing.T) {
	s := serveWithParams(t)
	for _, c := range [][5]string{
		{"POST", "/call/join", "", `{"sep":"-","parts":["a","b"]}`, `"a-b"`},
		{"POST", "/call/search?arg.limit=7", "", `["x"]`, `"x{7 }"`},
		{"POST", "/call/search?arg.text=x", "", `{"limit":7}`, `"x{7 }"`},
		{"POST", "/call/search?arg.text=x", "", `{"text":"y"}`, "is repeated"},
		{"POST", "/call/join", "application/cbor", "\xbf\x63sep\x61-\x65parts\x9f\x61a\x7f\x61b\x61c\xff\xff\xff", `"a-bc"`},
		{"PUT", "/call/store?arg.name=n&arg.mode=1", "", "x", `"n=x,1"`},
		{"POST", "/call/store?arg.name=n&arg.mode=1", "", "x", `"n=x,1"`},
		{"PUT", "/call/store?arg=2024&arg.mode=1", "", "x", `"2024=x,1"`},
		{"POST", "/run?arg.x=1", "", `{"cmds":[{"name":"a","fun":"echo"}]}`, "applies only to /call"},
	} {
		if got := fetchText(t, s, c[0], c[1], c[2], c[3]); !strings.Contains(got, c[4]) {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

// The body schemas in OpenAPI allow what the node accepts.
func TestParamsInOpenAPI(t *testing.T) {
	s := serveWithParams(t)
	var doc struct {
		Paths map[string]struct {
			Post struct {
				RequestBody struct {
					Content map[string]struct{ Schema jsonschema.Schema }
				}
			}
		}
	}
	text, defs := withDefs(t, fetchText(t, s, "GET", "/openapi.json", "", ""))
	if err := json.Unmarshal(text, &doc); err != nil {
		t.Fatal(err)
	}
	for fn, bodies := range map[string][]string{
		"transfer": {`{"from":"a","to":"b","cents":1}`, `{"from":"a","to":"b"}`, `{"from":"a","to":"b","cents":1,"x":1}`, `["a","b",1]`},
		"search":   {`{"text":"x","limit":0}`, `{"text":"x","limit":4}`, `{"text":"x","options":{"limit":101}}`, `{"text":"x","options":{"limit":5}}`},
		"find":     {`{"text":"x","order":"new"}`, `{"text":"x","order":"bad"}`, `{"order":"new"}`},
		"tag":      {`{"id":1,"x":2}`, `{"x":2}`},
		"join":     {`{"sep":"-"}`, `{"sep":"-","parts":["a"]}`, `{"sep":"-","parts":"a"}`},
	} {
		schema := doc.Paths["/call/"+fn].Post.RequestBody.Content["application/json"].Schema
		schema.Defs = defs
		resolved, err := schema.Resolve(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, body := range bodies {
			var x any
			if err := json.Unmarshal([]byte(body), &x); err != nil {
				t.Fatal(err)
			}
			response := fetchText(t, s, "POST", "/call/"+fn, "", body)
			if err := resolved.Validate(x); (err != nil) != strings.HasPrefix(response, `{"error"`) {
				t.Errorf("%s %s: the schema says %v, and the node %s", fn, body, err, response)
			}
		}
	}
}
