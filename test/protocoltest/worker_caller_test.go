package protocoltest_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// byName is an authenticator for which each token is a name. The token "node" lets its
// holder join, and "worker" offer functions.
func byName(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	if c.Token == "eve" {
		return mpreg.Identity{}, errors.New("the token was withdrawn")
	}
	id := mpreg.Identity{Name: c.Token, Claims: map[string]string{"of": "the house"}, Node: c.Token == "node", Worker: c.Token == "worker"}
	if c.Token == "expired" {
		id.Expires = time.Now()
	}
	return id, nil
}

// registerWithToken is like registerWorker but presents a token.
func registerWithToken(t testing.TB, s *mpreg.Server, token, offers string) testkit.Worker {
	t.Helper()
	ws, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), http.Header{"Authorization": {"Bearer " + token}})
	testkit.Must(t, err)
	_ = response.Body.Close()
	t.Cleanup(func() { _ = ws.Close() })
	w := testkit.Worker{Socket: &testkit.Socket{T: t, Conn: ws}}
	w.Register(offers)
	return w
}

// TestWorkerForCaller: a worker is told the caller. What it asks for on behalf of the
// caller has the caller's identity and headers, at this node and at others.
func TestWorkerForCaller(t *testing.T) {
	opts := []mpreg.ServerOption{mpreg.WithToken("node"), mpreg.WithAuthenticator(byName)}
	a := nodetest.Serve(t, mpreg.Config{Name: "a"}, opts...)
	b := nodetest.NewServer(t, mpreg.Config{Name: "b", Peers: []string{a.URL()}}, opts...)
	for _, s := range []*mpreg.Server{a, b} {
		testkit.Must(t, s.Register("caller", func(ctx context.Context) string {
			info := mpreg.InfoFromContext(ctx)
			return info.Identity.Name + " of " + info.Identity.Claims["of"] + info.Headers["tenant"]
		}, s.Name()))
	}
	nodetest.Run(t, b)
	nodetest.Acquainted(t, a, b)
	w := registerWithToken(t, a, "worker", `{"fun":"report"}`)
	ann := nodetest.Connect(t, b.URL(), mpreg.WithToken("ann"), mpreg.WaitForRoute(), mpreg.Header("tenant", " (blue)")) // one hop away
	result := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), ann, "report") })
	j := w.NextCall()
	if want := `"caller":{"name":"ann","claims":{"of":"the house"}}`; !strings.Contains(j.Text, want) {
		t.Errorf("want %s, got %s", want, j.Text)
	}
	ask := func(behalf, loc string) string {
		return `{"role":"rpc","u":"1",` + behalf + `"cmds":[{"name":"a","fun":"caller","locs":["` + loc + `"]}]}`
	}
	for _, loc := range []string{"a", "b"} {
		for _, function := range []string{"mpreg.drain", "mpreg.requests"} {
			w.Send(`{"role":"rpc","u":"1","on_behalf_of":"` + j.U + `","cmds":[{"name":"a","fun":"` + function + `"}]}`)
			if a := w.Rejection(); !strings.Contains(a.Error.Message, "on behalf of another caller") {
				t.Errorf("%s for the caller: %+v", function, a)
			}
		}
		if got := w.Results(ask(`"on_behalf_of":"`+j.U+`",`, loc)); got != `{"a":"ann of the house (blue)"}` {
			t.Errorf("for the caller, at %s: %s", loc, got)
		}
		if got := w.Results(ask("", loc)); got != `{"a":"worker of the house"}` {
			t.Errorf("for itself, at %s: %s", loc, got)
		}
	}
	w.Respond(j, `"done"`)
	if got := testkit.Within(t, "the report", result); got.Value != "done" || got.Err != nil {
		t.Errorf("got %v, want %q", got, "done")
	}
	for _, u := range []string{j.U, "never"} {
		w.Send(ask(`"on_behalf_of":"`+u+`",`, "a"))
		if a := w.Rejection(); a.Error.Code != int(mpreg.Canceled) || a.Error.Details["executed"] != "no" {
			t.Errorf("for the call %s: %s", u, a.Text)
		}
	}
}

// TestWorkerForCallerEnds: what a worker asks for on behalf of a caller ends when the
// caller gives up. A node that drains still runs it.
func TestWorkerForCallerEnds(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	started := make(chan struct{})
	testkit.Must(t, s.Register("wait", func(ctx context.Context) error { close(started); <-ctx.Done(); return ctx.Err() }))
	stop := nodetest.Run(t, s)
	w := testkit.RegisterWorker(t, s.URL(), `{"fun":"f"}`)
	ctx, giveUp := context.WithCancel(t.Context())
	c := nodetest.Connect(t, s.URL())
	result := testkit.Later(func() (mpreg.Value, error) { return c.Call(ctx, "f") })
	j := w.NextCall()
	ended := testkit.Later(func() (struct{}, error) { return struct{}{}, stop() })
	testkit.Eventually(t, "node is draining", func() bool {
		_, err := s.Client().Call(t.Context(), "echo", 1)
		return errors.Is(err, mpreg.Unavailable)
	})
	w.Send(`{"role":"rpc","u":"1","on_behalf_of":"` + j.U + `","cmds":[{"name":"a","fun":"wait"}]}`)
	<-started
	giveUp()
	testkit.Within(t, "the end of the call", result)
	for range 2 { // in any order
		if text := w.Next(); !strings.Contains(text, `"role":"cancel"`) && !strings.Contains(text, `"code":1008`) {
			t.Errorf("got %s", text)
		}
	}
	if _, _, err := w.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseGoingAway) {
		t.Errorf("the worker's link ended with %v", err)
	}
	if end := testkit.Within(t, "the end of Serve", ended); end.Err != nil {
		t.Error(end.Err)
	}
}

// TestWorkerReauthenticates: a worker that shows a token without the right to offer functions
// gets no more calls.
func TestWorkerReauthenticates(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(byName))
	w := registerWithToken(t, s, "worker", `{"fun":"f"}`)
	w.Send(`{"role":"auth","u":"a","token":"guest"}`)
	if a := w.Receive(); a.Error != nil {
		t.Fatalf("auth: %s", a.Text)
	}
	if got := offersOf(s); len(got) > 0 {
		t.Errorf("the node still offers %v", got)
	}
	if _, err := nodetest.Connect(t, s.URL(), mpreg.WithToken("ann")).Call(t.Context(), "f"); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("a call: %v", err)
	}
}
