package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestHTTPRejectsMalformedQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHTTPInput(t, 0, false)
		h.register("never", func(any) { t.Error("the function ran") })
		h.register("text", readText)
		for _, query := range []string{
			"at=us;timeout=2s", "at=10%", "wait&%zz", "at=", "each=", "prefer=", "key=", "key=a&key=b", "key=%ff", "=1", "Key=a",
			"timeout=soon", "timeout=1s&timeout=2s", "node=a&node=b", "wait&wait=false", "envelope&envelope",
			"header=a", "header=:b", "header=a:1&header=a:2", "header=a:%ff",
		} {
			for call, body := range map[string]string{
				"POST never": "1", "PUT text": "1", "POST /run": strings.Replace(echoGraph, "echo", "never", 1),
			} {
				h.expect(400, `"executed":"no"`, call+"?"+query, "", strings.NewReader(body))
			}
		}
		for limit, query := range map[string]string{
			"key_characters": "key=" + strings.Repeat("k", 4097), "headers_characters": "header=a:" + strings.Repeat("v", 8193),
			"locs_entries": strings.Repeat("at=a&", 257), "prefer_entries": strings.Repeat("prefer=a&", 257),
		} {
			h.expect(413, limit, "POST never?"+query, "", strings.NewReader("1"))
		}
		for _, query := range []string{"node=", "wait", "&timeout=1s&&wait&"} {
			h.expect(200, "1\n", "POST echo?"+query, "", strings.NewReader("1"))
		}
	})
}

func TestHTTPRequestHeaders(t *testing.T) {
	onHTTPInputPaths(t, func(_ *testing.T, h *httpInput) {
		h.register("headers", func(ctx context.Context) string { return fmt.Sprint(mpreg.InfoFromContext(ctx).Headers) })
		h.expect(200, `"map[Lang:de:CH tenant-id:blue]"`, "POST headers?header=Lang:de:CH", "", nil, "Mpreg-Header-Tenant-ID", "blue")
		graph := `{"headers": {"a": "body", "b": "body"}, "cmds": [{"name": "h", "fun": "headers"}]}`
		h.expect(200, `"map[a:body b:proxy]"`, "POST /run", "", strings.NewReader(graph), "Mpreg-Header-B", "proxy")
		h.expect(400, "repeated", "POST headers?header=b:caller", "", nil, "Mpreg-Header-B", "proxy")
	})
}

func TestHTTPKeyAndPrefer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHTTPInput(t, 0, false)
		for i := range 2 {
			testkit.Must(t, h.cluster.Node(i).Server().Register("where", func() int { return i }, fmt.Sprint("zone", i)))
		}
		h.cluster.WaitConverged()
		expect := func(node int, query, member string) {
			t.Helper()
			if member == "" {
				h.expect(200, fmt.Sprintln(node), "POST where?"+query, "", nil)
			}
			graph := `{"refs": "strict", "cmds": [{"name": "a", "fun": "where"` + member + `}]}`
			h.expect(200, fmt.Sprintf(`{"a":%d}`, node), "POST /run?"+query, "", strings.NewReader(graph))
		}
		expect(0, "prefer=zone0", "")
		expect(1, "prefer=zone1", "")
		h.expect(200, `{"a":1}`, "POST /run?prefer=zone1", "", strings.NewReader(`{"cmds": [{"name": "a", "fun": "where"}]}`))

		client := h.cluster.Node(0).Server().Client()
		keys := map[int]int{} // by node
		for key := range 32 {
			node, err := mpreg.Call[int](t.Context(), client.With(mpreg.Key(key)), "where")
			testkit.Must(t, err)
			expect(node, fmt.Sprint("key=", key), "")
			keys[node] = key
		}
		expect(1, fmt.Sprint("key=", keys[0]), fmt.Sprintf(`, "key": %d`, keys[1]))
	})
}

func TestHTTPChallenges(t *testing.T) {
	const origin = "https://app.example"
	s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: []string{origin}},
		mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
			return mpreg.Identity{}, errors.New("unknown")
		}))
	const missing, invalid = `Bearer realm="mpreg"`, `Bearer realm="mpreg", error="invalid_token"`
	for _, path := range []string{"/call/echo", "/run"} {
		for authorization, want := range map[string]string{"": missing, "Basic YTpi": missing, "Bearer wrong": invalid} {
			response, err := post(t, t.Context(), s.URL(), path, "", "Authorization", authorization, "Origin", origin)
			testkit.Must(t, err)
			testkit.Must(t, response.Body.Close())
			got, exposed := response.Header.Get("WWW-Authenticate"), response.Header.Get("Access-Control-Expose-Headers")
			if response.StatusCode != http.StatusUnauthorized || got != want || !strings.Contains(exposed, "WWW-Authenticate") {
				t.Errorf("%s with %q: status %d, challenge %q, exposed %q", path, authorization, response.StatusCode, got, exposed)
			}
		}
	}
	for name, value := range map[string]string{"Authorization": "Bearer wrong", "Sec-WebSocket-Protocol": "mpreg, mpreg.token.wrong"} {
		response := get(t, s, "/", "Connection", "Upgrade", "Upgrade", "websocket", name, value) //nolint:bodyclose // recorded
		if got := response.Header.Get("WWW-Authenticate"); response.StatusCode != http.StatusUnauthorized || got != invalid {
			t.Errorf("handshake with %s: status %d, challenge %q", name, response.StatusCode, got)
		}
	}
}

func TestPreflightAllowsRequestHeaders(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: []string{"https://app.example"}})
	request, err := http.NewRequestWithContext(t.Context(), http.MethodOptions, "http"+strings.TrimPrefix(s.URL(), "ws")+"/call/echo", nil)
	testkit.Must(t, err)
	request.Header.Set("Origin", "https://app.example")
	request.Header.Set("Access-Control-Request-Headers", "content-encoding,mpreg-header-tenant, x-other")
	response, err := http.DefaultClient.Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	const want = "Authorization, Content-Type, Content-Encoding, Traceparent, Tracestate, mpreg-header-tenant"
	if got := response.Header.Get("Access-Control-Allow-Headers"); response.StatusCode != http.StatusNoContent || got != want {
		t.Errorf("status %d, allowed headers %q", response.StatusCode, got)
	}
}

func TestMountedServerNamesItsHTTPHandler(t *testing.T) {
	response := httptest.NewRecorder()
	nodetest.NewServer(t, mpreg.Config{}).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/call/echo", nil))
	if response.Code != http.StatusUpgradeRequired || !strings.Contains(response.Body.String(), "Server.HTTP") {
		t.Errorf("got %d %s, want status 426 with the remedy", response.Code, response.Body)
	}
}
