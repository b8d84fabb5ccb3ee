package mpreg_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// get asks h for a path. headers are pairs; Host is one of them.
func get(t *testing.T, h http.Handler, path string, headers ...string) *http.Response {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, http.NoBody)
	r.Host = "127.0.0.1:6747"
	for i := 0; i < len(headers); i += 2 {
		if headers[i] == "Host" {
			r.Host = headers[i+1]
		} else {
			r.Header.Set(headers[i], headers[i+1])
		}
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

func wantStatus(t *testing.T, want int, got *http.Response) {
	t.Helper()
	body, _ := io.ReadAll(got.Body)
	if got.StatusCode != want {
		t.Errorf("want %d, got %s: %s", want, got.Status, body)
	}
}

// TestHealthWhileDraining: a node that drains is healthy, but not ready, and both can be read.
func TestHealthWhileDraining(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	wantStatus(t, http.StatusServiceUnavailable, get(t, s.HTTP(), "/healthz"))
	wantStatus(t, http.StatusServiceUnavailable, get(t, s.HTTP(), "/readyz"))
	started, goOn := make(chan struct{}, 1), make(chan struct{})
	testkit.Must(t, s.Register("wait", func() { started <- struct{}{}; <-goOn }))
	stop := nodetest.Run(t, s)
	read := func(path string) *http.Response {
		r, err := http.Get("http" + strings.TrimPrefix(s.URL(), "ws") + path)
		testkit.Must(t, err)
		t.Cleanup(func() { _ = r.Body.Close() })
		return r
	}
	wantStatus(t, http.StatusOK, read("/healthz"))
	wantStatus(t, http.StatusOK, read("/readyz"))
	call := testkit.Later(func() (mpreg.Value, error) { return nodetest.Connect(t, s.URL()).Call(t.Context(), "wait") })
	testkit.Within(t, "the call", started)
	stopped := testkit.Later(func() (any, error) { return nil, stop() })
	testkit.Eventually(t, "drain", func() bool { return s.Status().State == "draining" })
	wantStatus(t, http.StatusOK, read("/healthz"))
	wantStatus(t, http.StatusServiceUnavailable, read("/readyz"))
	close(goOn)
	if o := testkit.Within(t, "the answer", call); o.Err != nil {
		t.Error(o.Err)
	}
	if o := testkit.Within(t, "the end of Serve", stopped); o.Err != nil {
		t.Error(o.Err)
	}
	wantStatus(t, http.StatusServiceUnavailable, get(t, s.HTTP(), "/healthz"))
}

// TestReadyAfterJoin: a node is ready when it has exchanged functions with its peers, or when it has waited
// for its peers in vain.
func TestReadyAfterJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("a", "b")
		node := func(name string, peers ...string) *mpreg.Server {
			return nodetest.NewServer(t, mpreg.Config{Name: name, Peers: peers, AdvertisedURLs: []string{"ws://" + name + ":1"}},
				mpreg.WithListener(network[name]), mpreg.WithDialer(network.Dial))
		}
		first := node("a", "ws://b:1")
		stopFirst := nodetest.Run(t, first)
		wantStatus(t, http.StatusServiceUnavailable, get(t, first.HTTP(), "/readyz"))
		testkit.Pass(5 * time.Second)
		wantStatus(t, http.StatusOK, get(t, first.HTTP(), "/readyz"))

		second := node("b", "ws://a:1")
		stopSecond := nodetest.Run(t, second)
		nodetest.Acquainted(t, first, second)
		testkit.Pass(300 * time.Millisecond) // for the confirmation, and to compare views again if both nodes have dialed
		wantStatus(t, http.StatusOK, get(t, second.HTTP(), "/readyz"))
		testkit.Must(t, errors.Join(stopSecond(), stopFirst()))
	})
}

// TestHandlers: what Handle adds is for callers that may call functions; websockets come first.
func TestHandlers(t *testing.T) {
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.PathValue("which")) })
	add := func(s *mpreg.Server) http.Handler {
		s.Handle("GET /page/{which}", page)
		s.HandlePublic("/public", page)
		return s.HTTP()
	}
	t.Run("without an authenticator", func(t *testing.T) {
		l, url := testkit.Listen(t)
		s := nodetest.Serve(t, mpreg.Config{
			AllowedOrigins: []string{"https://ops.example", "https://*.example.net"}, AdvertisedURLs: []string{"ws://node.internal:6747"},
		}, mpreg.WithListener(l))
		h := add(s)
		for _, row := range []struct {
			headers []string
			want    int
		}{
			{nil, http.StatusOK},
			{[]string{"Host", "[::1]:6747"}, http.StatusOK},
			{[]string{"Host", "localhost:6747"}, http.StatusOK},
			{[]string{"Host", "node.internal"}, http.StatusOK},
			{[]string{"Host", "OPS.example:80"}, http.StatusOK},
			{[]string{"Host", "a.example.net"}, http.StatusOK},
			{[]string{"Host", "example.net"}, http.StatusMisdirectedRequest},
			{[]string{"Host", "rebound.example"}, http.StatusMisdirectedRequest},
			{[]string{"Host", "rebound.example", "Origin", "http://rebound.example"}, http.StatusForbidden},
			{[]string{"Origin", "https://elsewhere.example"}, http.StatusForbidden},
			{[]string{"Origin", "https://ops.example"}, http.StatusOK},
		} {
			t.Log(row.headers)
			wantStatus(t, row.want, get(t, h, "/page/x", row.headers...))
		}
		wantStatus(t, http.StatusOK, get(t, h, "/public", "Host", "rebound.example"))
		wantStatus(t, http.StatusUpgradeRequired, get(t, h, "/"))
		wantStatus(t, http.StatusUpgradeRequired, get(t, s, "/public")) // mounted, it publishes nothing
		wantStatus(t, http.StatusUpgradeRequired, get(t, s, "/healthz"))
		if got, err := mpreg.Call[int](t.Context(), nodetest.Connect(t, url+"/page/x"), "echo", 7); got != 7 {
			t.Errorf("a websocket at the path of a page: %d, %v", got, err)
		}
	})
	t.Run("with an authenticator", func(t *testing.T) {
		h := add(nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			if c.Token != "right" {
				return mpreg.Identity{}, errors.New("unknown token")
			}
			return mpreg.Identity{Name: "prometheus"}, nil
		})))
		wantStatus(t, http.StatusUnauthorized, get(t, h, "/page/x"))
		wantStatus(t, http.StatusUnauthorized, get(t, h, "/page/x", "Authorization", "Bearer wrong"))
		wantStatus(t, http.StatusOK, get(t, h, "/page/x", "Authorization", "Bearer right", "Host", "any.example"))
		wantStatus(t, http.StatusOK, get(t, h, "/public"))
		wantStatus(t, http.StatusOK, get(t, h, "/healthz"))
	})
}
