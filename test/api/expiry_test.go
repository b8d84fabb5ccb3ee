package mpreg_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// forAnHour is an authenticator whose identities expire after an hour. The token "old" has expired.
func forAnHour(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	id := mpreg.Identity{Name: c.Token, Node: true, Expires: time.Now().Add(time.Hour)}
	if c.Token == "old" {
		id.Expires = time.Now()
	}
	return id, nil
}

// TestExpiryInJSON checks that a link of the JSON protocol can show another token before and after its
// identity has expired, and is closed if it does not.
func TestExpiryInJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		s := nodetest.Serve(t, mpreg.Config{HandshakeTimeout: time.Minute, PingInterval: -1}, mpreg.WithListener(network["node"]), mpreg.WithAuthenticator(forAnHour))
		testkit.Must(t, s.Register("wait", func(ctx context.Context) {
			select {
			case <-time.After(61 * time.Minute):
			case <-ctx.Done():
			}
		}))
		ws := testkit.Dial(t, s.URL(), websocket.Dialer{NetDialContext: network.Dial})
		logIn := func(token string, code int) {
			t.Helper()
			ws.Send(`{"role":"auth","u":"0","token":"` + token + `"}`)
			if a := ws.Receive(); (a.Error == nil) != (code == 0) || a.Error != nil && a.Error.Code != code {
				t.Errorf("the token %s: %s", token, a.Text)
			}
		}
		echo := testkit.Request(`{"name":"a","fun":"echo","args":[1]}`)
		logIn("old", int(mpreg.Unauthenticated))
		logIn("a", 0)
		ws.Send(`{"role":"rpc","u":"long","cmds":[{"name":"a","fun":"wait"}]}`)
		testkit.Pass(59 * time.Minute)
		logIn("b", 0)
		testkit.Pass(2*time.Minute - time.Second) // a has expired
		if a := ws.Receive(); a.U != "long" || a.Error != nil {
			t.Errorf("a request of the identity before: %s", a.Text)
		}
		testkit.Pass(57 * time.Minute) // a minute is left for b
		if got := ws.Results(echo); got != `{"a":1}` {
			t.Errorf("with the second token: %s", got)
		}
		testkit.Pass(90 * time.Second)
		ws.Send(echo)
		if a := ws.Receive(); a.Error == nil || a.Error.Code != int(mpreg.Unauthenticated) || !strings.Contains(a.Error.Message, "expired") {
			t.Errorf("after an hour: %s", a.Text)
		}
		logIn("c", 0)
		if got := ws.Results(echo); got != `{"a":1}` {
			t.Errorf("with the third token: %s", got)
		}
		start := time.Now()
		testkit.Must(t, ws.SetReadDeadline(time.Time{}))
		if _, _, err := ws.ReadMessage(); !websocket.IsCloseError(err, websocket.ClosePolicyViolation) {
			t.Errorf("without another token: %v", err)
		}
		if took := time.Since(start); took != 61*time.Minute {
			t.Errorf("closed after %v of fake time", took)
		}
	})
}

// TestExpiryInGo checks that clients and nodes in Go open another link when their token expires, and
// that no call is lost.
func TestExpiryInGo(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithToken("node"), mpreg.WithAuthenticator(forAnHour)}
		}),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				return s.Register("wait", func(d time.Duration) time.Duration { testkit.Pass(d); return d }, s.Name())
			}))
		near, far := cluster.Node(0), cluster.Node(1)
		client := near.Client(mpreg.WithToken("client"))
		for range 300 { // four hours
			for _, node := range []*mpregtest.Node{near, far} {
				if _, err := client.With(mpreg.OnNode(node.Server().Name())).Call(t.Context(), "wait", 25*time.Second); err != nil {
					t.Fatalf("at %s: %v", node.Server().Name(), err)
				}
			}
			if n := len(near.Server().Members()); n != 2 || near.Server().Members()[1].State != mpreg.MemberAlive {
				t.Fatalf("the nodes have lost each other: %+v", near.Server().Members())
			}
		}
	})
}

// TestCredentials checks what an authenticator is told besides the token, in the handshake and for a
// token in a message.
func TestCredentials(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		if c.TLS != nil || c.Headers.Get("X-Tenant") != "blue" || c != (mpreg.Credentials{Token: "x", RemoteAddr: c.RemoteAddr, Headers: c.Headers}) {
			return mpreg.Identity{}, errors.New("another tenant")
		}
		return mpreg.Identity{}, nil
	}))
	for _, header := range []http.Header{{"X-Tenant": {"blue"}, "Authorization": {"Bearer x"}}, {"X-Tenant": {"blue"}}} {
		conn, response, err := websocket.DefaultDialer.DialContext(t.Context(), s.URL(), header)
		testkit.Must(t, err)
		_ = response.Body.Close()
		ws := &testkit.Socket{T: t, Conn: conn}
		if len(header) == 1 {
			ws.Send(`{"role":"auth","u":"0","token":"x"}`)
			ws.Receive()
		}
		ws.Alive()
		testkit.Must(t, ws.Close())
	}
}

// TestTokenIsWithdrawn: a token that was taken out of the file counts no longer on open links either.
// A client that reads the file goes on with the new one, and loses no call.
func TestTokenIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		name, shown := withTokens(t, "old")
		network := testkit.NewNetwork("node")
		s := nodetest.Serve(t, mpreg.Config{TokenFile: name}, mpreg.WithListener(network["node"]))
		follows := nodetest.Connect(t, s.URL(), mpreg.WithDialer(network.Dial), shown)
		keeps := nodetest.Connect(t, s.URL(), mpreg.WithDialer(network.Dial), mpreg.WithToken("old"))
		for _, c := range []*mpreg.Client{follows, keeps} {
			_, err := c.Call(t.Context(), "echo", 1)
			testkit.Must(t, err)
		}
		for _, lines := range []string{"old\nrenewed\n", "renewed\nold \n", "renewed\n"} { // as the documentation says
			testkit.Must(t, os.WriteFile(name, []byte(lines), 0o600))
			for range 700 { // 70 s: the node looks at a link each 30 s, and may have just begun to read the file then
				if _, err := follows.Call(t.Context(), "echo", 1); err != nil {
					t.Fatal(err)
				}
				testkit.Pass(100 * time.Millisecond)
			}
		}
		if _, err := keeps.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unauthenticated) {
			t.Errorf("with the old token: %v", err)
		}
	})
}
