package mpreg_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// webAnswer is the answer of a node to an HTTP request.
type webAnswer struct {
	Status int
	Type   string
	Body   string
}

// post sends a request to a node as curl does, which calls the body a form. headers are names and
// values in turn.
func post(t *testing.T, ctx context.Context, nodeURL, path, body string, headers ...string) (*http.Response, error) { //nolint:revive // t comes first in helpers of tests
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http"+strings.TrimPrefix(nodeURL, "ws")+path, strings.NewReader(body))
	testkit.Must(t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	return http.DefaultClient.Do(request)
}

// posted is post with the whole answer.
func posted(t *testing.T, nodeURL, path, body string, headers ...string) webAnswer {
	t.Helper()
	response, err := post(t, t.Context(), nodeURL, path, body, headers...)
	testkit.Must(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	return webAnswer{response.StatusCode, response.Header.Get("Content-Type"), string(answer)}
}

type growth struct {
	Rate  float64 `json:"rate"`
	Years int     `json:"years"`
}

// offerForWeb registers functions for HTTP calls.
func offerForWeb(t *testing.T, s *mpreg.Server) {
	t.Helper()
	for name, fn := range map[string]any{
		"add": func(a, b int) int { return a + b },
		"grow": func(start float64, by growth) float64 {
			for range by.Years {
				start *= 1 + by.Rate
			}
			return start
		},
		"reversed": func(data []byte) []byte {
			out := make([]byte, len(data))
			for i, b := range data {
				out[len(data)-1-i] = b
			}
			return out
		},
		"null?": func(x any) bool { return x == nil },
		"broke": func() error { return mpreg.Errorf(2001, "out of paper") },
		"count": func(n int) iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				for i := range n {
					if !yield(i, nil) {
						return
					}
				}
				if n == 13 {
					yield(0, mpreg.Errorf(2001, "out of numbers"))
				}
			}
		},
		"traced": func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Trace },
	} {
		testkit.Must(t, s.Register(name, fn))
	}
	testkit.Must(t, s.Register("where", func() string { return "gpu" }, "gpu", "a,b"))
}

// TestCallByHTTP: a function can be called as with curl, directly and through another node.
func TestCallByHTTP(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{Name: "a"})
	offerForWeb(t, s)
	nodetest.Run(t, s)
	near := nodetest.Serve(t, mpreg.Config{Name: "b", Peers: []string{s.URL()}})
	nodetest.Acquainted(t, s, near)

	const jsonType, trace = "application/json", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for _, row := range []struct {
		path, body string
		headers    []string
		want       webAnswer
	}{
		{"/call/add", "[1, 2]", nil, webAnswer{200, jsonType, "3\n"}},
		{"/call/grow", `[100, {"rate": 0.5, "years": 2}]`, nil, webAnswer{200, jsonType, "225.0\n"}},
		{"/call/echos", " ", nil, webAnswer{200, jsonType, "[]\n"}},
		{"/call/echo", `"a"`, nil, webAnswer{200, jsonType, "\"a\"\n"}},
		{"/call/echo", `{"arg": 1.0}`, nil, webAnswer{200, jsonType, "1.0\n"}},
		{"/call/null%3F", "null", nil, webAnswer{200, jsonType, "true\n"}},
		{"/call/where?at=gpu&at=a,b&timeout=20s", "", nil, webAnswer{200, jsonType, "\"gpu\"\n"}},
		{"/call/reversed", "\x00abc\xff", []string{"Content-Type", "application/octet-stream", "Accept", "application/octet-stream"},
			webAnswer{200, "application/octet-stream", "\xffcba\x00"}},
		{"/call/reversed", `["YWJj"]`, nil, webAnswer{200, jsonType, "\"Y2Jh\"\n"}},
		{"/call/add", "\x82\x01\x02", []string{"Content-Type", "application/cbor", "Accept", "application/cbor"}, webAnswer{200, "application/cbor", "\x03"}},
		{"/call/add", "[1, 2]", []string{"Accept", "application/octet-stream"}, webAnswer{200, jsonType, "3\n"}},
		{"/call/count", "[2]", nil, webAnswer{200, jsonType, "[0,1]\n"}},
		{"/call/count", "[2]", []string{"Accept", "application/x-ndjson"}, webAnswer{200, "application/x-ndjson", "0\n1\n"}},
		{"/call/count", "[2]", []string{"Accept", "text/event-stream"}, webAnswer{200, "text/event-stream", "data: 0\n\ndata: 1\n\nevent: end\ndata: null\n\n"}},
		{"/call/count", "[0]", []string{"Accept", "text/event-stream"}, webAnswer{200, "text/event-stream", "event: end\ndata: null\n\n"}},
		{"/call/traced", "", []string{"Traceparent", trace}, webAnswer{200, jsonType, `"` + trace + "\"\n"}},
		{"/run", `{"refs": "explicit", "cmds": [{"name": "a", "fun": "add", "args": [1, 2]},
			{"name": "b", "fun": "echos", "args": [null, "a"], "refs": {"/args/0": ["a"]}}]}`, nil,
			webAnswer{200, jsonType, "{\"b\":[3,\"a\"]}\n"}},
	} {
		for _, node := range []*mpreg.Server{s, near} {
			if diff := cmp.Diff(row.want, posted(t, node.URL(), row.path, row.body, row.headers...)); diff != "" {
				t.Errorf("%s %q %q (-want +got):\n%s", row.path, row.body, row.headers, diff)
			}
		}
	}
}

// TestErrorByHTTP: an error has the status that fits, and says whether the function may have run.
func TestErrorByHTTP(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{MaxMessageBytes: 1000})
	offerForWeb(t, s)
	testkit.Must(t, s.Register("long", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }))
	nodetest.Run(t, s)
	for _, row := range []struct {
		path, body string
		status     int
		name       string
		executed   string
		says       string
	}{
		{"/call/add", "[1]", 400, "invalid_argument", "no", "want 2 arguments"},
		{"/call/add", "[1, 2", 400, "invalid_request", "no", "malformed JSON at byte 5: "},
		{"/call/echo", "text", 400, "invalid_request", "no", "malformed JSON at byte 2: "},
		{
			"/run", `{"cmds":[{"name":"user","fun":"add","args":[3,4]},{"name":"b","fun":"echo","args":[{"role":"user"}]}]}`,
			400, "invalid_request", "no", `"refs":{"/args/0":["user"]}`,
		},
		{"/run", `{"cmds":[{"name":"a","fun":"where","loc":["gpu"]}]}`, 400, "invalid_request", "no", `did you mean "locs"`},
		{"/run", `{"timeout":5,"cmds":[{"name":"a","fun":"where"}]}`, 400, "invalid_request", "no", `did you mean "timeout_ms"`},
		{"/run", `{"refs":"strict","cmds":[{"name":"a","fun":"where","optional":{"fallbak":1}}]}`, 400, "invalid_request", "no", `did you mean "fallback"`},
		{"/call/nothing", "", 503, "unavailable", "no", "nothing"},
		{"/call/", "", 400, "invalid_request", "no", "missing function name"},
		{"/call", "1", 400, "invalid_request", "no", "missing function name"},
		{"/call/add?tiemout=2s", "[1, 2]", 400, "invalid_request", "no", "tiemout"},
		{"/call/add?wait=perhaps", "[1, 2]", 400, "invalid_request", "no", `invalid wait value "perhaps"`},
		{"/call/add?at=", "[1, 2]", 400, "invalid_request", "no", "at=gpu"},
		{"/call/add?timeout=2", "[1, 2]", 400, "invalid_request", "no", "1m30s"},
		{"/call/where?at=tpu", "", 503, "unavailable", "no", "tpu"},
		{"/call/long?timeout=1ms", "", 504, "deadline_exceeded", "", "timed out"},
		{"/call/broke", "", 422, "code 2001", "yes", "out of paper"},
		{"/call/echo", strings.Repeat(" ", 1001), 413, "resource_exhausted", "no", "1000 bytes"},
		{"/run", `{"cmds": []}`, 400, "invalid_request", "no", "cmds"},
	} {
		got := posted(t, s.URL(), row.path, row.body)
		var answer struct {
			Error struct {
				Name    string `json:"name"`
				Message string `json:"message"`
				Details struct {
					Executed string `json:"executed"`
				} `json:"details"`
			} `json:"error"`
		}
		if err := json.Unmarshal([]byte(got.Body), &answer); err != nil {
			t.Errorf("%s: %v: %+v", row.path, err, got)
			continue
		}
		e := answer.Error
		if got.Status != row.status || e.Name != row.name || row.executed != "" && e.Details.Executed != row.executed || !strings.Contains(e.Message, row.says) {
			t.Errorf("%s %.20q: %+v, want %+v", row.path, row.body, got, row)
		}
	}
	response, err := post(t, t.Context(), s.URL(), "/call/count", "[13]", "Accept", "application/x-ndjson")
	testkit.Must(t, err)
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err == nil || !strings.Contains(string(text), "\n12\n{\"error\":") {
		t.Errorf("a stream that fails: %q, %v", text, err)
	}
}

// TestRejectedByHTTP: a caller that may call nothing gets an error in the same form as others, and so
// does one whose arguments are nested too deep.
func TestRejectedByHTTP(t *testing.T) {
	open := nodetest.Serve(t, mpreg.Config{Name: "n"})
	guarded := nodetest.Serve(t, mpreg.Config{Name: "n"}, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.Token != "good" {
			return mpreg.Identity{}, errors.New("unknown")
		}
		return mpreg.Identity{Name: "ada"}, nil
	}))
	deep := strings.Repeat("[", 1001) + strings.Repeat("]", 1001)
	for _, row := range []struct {
		s                     *mpreg.Server
		path, body, key, text string
		status                int
		want                  string
	}{
		{guarded, "/call/echo", "[1]", "Authorization", "", 401, `{"error":{"code":1009,"name":"unauthenticated","message":"authentication required: `},
		{guarded, "/run", "{}", "Authorization", "Bearer bad", 401, `{"error":{"code":1009,"name":"unauthenticated","message":"invalid credentials"`},
		{guarded, "/call/echo", "[1]", "Authorization", "Bearer good", 200, "1\n"},
		{open, "/call/echo", "[1]", "Origin", "https://evil.example", 403, `{"error":{"code":1010,"name":"permission_denied","message":"origin not allowed: add https://evil.example `},
		{open, "/call/echo", deep, "Accept", "*/*", 413, `{"error":{"code":1011,"name":"resource_exhausted","message":"arguments are nested deeper than 1000 levels","details":{"command":"echo","executed":"no","function":"echo","limit":"depth","max":1000,"node":"n"}}}`},
	} {
		got := posted(t, row.s.URL(), row.path, row.body, row.key, row.text)
		if got.Status != row.status || got.Type != "application/json" || !strings.HasPrefix(got.Body, row.want) {
			t.Errorf("%s with %s %q: %+v, want %d %s", row.path, row.key, row.text, got, row.status, row.want)
		}
	}
}

// TestGetRunsNothing: a link or an image in a page can't call a function, and a page of elsewhere
// can't either.
func TestGetRunsNothing(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: []string{"https://app.example.com"}})
	for _, row := range []struct {
		method, origin string
		status         int
		allows         string
	}{
		{http.MethodGet, "", 405, ""},
		{http.MethodPost, "https://evil.example", 403, ""},
		{http.MethodOptions, "https://evil.example", 403, ""},
		{http.MethodOptions, "https://app.example.com", 204, "https://app.example.com"},
		{http.MethodPost, "https://app.example.com", 200, "https://app.example.com"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), row.method, "http"+strings.TrimPrefix(s.URL(), "ws")+"/call/echo", strings.NewReader("[1]"))
		testkit.Must(t, err)
		if row.origin != "" {
			request.Header.Set("Origin", row.origin)
		}
		response, err := http.DefaultClient.Do(request)
		testkit.Must(t, err)
		_ = response.Body.Close()
		if response.StatusCode != row.status || response.Header.Get("Access-Control-Allow-Origin") != row.allows {
			t.Errorf("%+v: %s, %v", row, response.Status, response.Header)
		}
	}
}

// TestLongCallByHTTP: the times that bound handshakes don't bound a call, and items come as soon as
// they are made.
func TestLongCallByHTTP(t *testing.T) { synctest.Test(t, testLongCallByHTTP) }

func testLongCallByHTTP(t *testing.T) {
	network := testkit.NewNetwork("node")
	s := nodetest.NewServer(t, mpreg.Config{HandshakeTimeout: 50 * time.Millisecond}, mpreg.WithListener(network["node"]))
	more := make(chan bool)
	testkit.Must(t, s.Register("late", func() iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for range more {
				if !yield(1, nil) {
					return
				}
			}
		}
	}))
	nodetest.Run(t, s)
	time.AfterFunc(200*time.Millisecond, func() { more <- true })
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://node/call/late", http.NoBody)
	testkit.Must(t, err)
	request.Header.Set("Accept", "application/x-ndjson")
	transport := &http.Transport{DialContext: network.Dial}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	if !lines.Scan() || lines.Text() != "1" {
		t.Errorf("got %q, %v", lines.Text(), lines.Err())
	}
	close(more)
	if lines.Scan() || lines.Err() != nil {
		t.Errorf("after the end: %q, %v", lines.Text(), lines.Err())
	}
}

// TestAccessByHTTP: the status and the code say what is wrong with a token, also if another node has
// the function.
func TestAccessByHTTP(t *testing.T) {
	known := mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		switch c.Token {
		case "ann", "robert", "node":
			return mpreg.Identity{Name: c.Token, Node: c.Token == "node"}, nil
		case "expired":
			return mpreg.Identity{Name: "ann", Expires: time.Now().Add(-time.Second)}, nil
		}
		return mpreg.Identity{}, errors.New("unknown")
	})
	onlyAnn := mpreg.WithAuthorizer(func(ctx context.Context, call *mpreg.Invocation) error {
		if call.Function == "rows" && mpreg.InfoFromContext(ctx).Identity.Name != "ann" {
			return errors.New("rows are for ann")
		}
		return nil
	})
	far := nodetest.NewServer(t, mpreg.Config{}, known, onlyAnn, mpreg.WithToken("node"))
	testkit.Must(t, far.Register("rows", func() int { return 7 }))
	nodetest.Run(t, far)
	near := nodetest.Serve(t, mpreg.Config{Peers: []string{far.URL()}}, known, mpreg.WithToken("node"))
	nodetest.Acquainted(t, near, far)
	for _, row := range []struct {
		token  string
		status int
		says   string
	}{
		{"", 401, `"code":1009`}, {"wrong", 401, `"code":1009`}, {"expired", 401, `"code":1009`}, {"robert", 403, `"code":1010`}, {"ann", 200, "7\n"},
	} {
		for _, s := range []*mpreg.Server{far, near} {
			var headers []string
			if row.token != "" {
				headers = []string{"Authorization", "Bearer " + row.token}
			}
			if got := posted(t, s.URL(), "/call/rows", "", headers...); got.Status != row.status || !strings.Contains(got.Body, row.says) {
				t.Errorf("%+v at %s: %+v", row, s.URL(), got)
			}
		}
	}
}
