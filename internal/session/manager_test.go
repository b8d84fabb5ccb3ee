package session

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/wire"
)

func newTestManager() *Manager {
	node := nodestate.New("node")
	node.Log = slog.New(slog.DiscardHandler)
	node.Enter(nodestate.Configured)
	return &Manager{node: node}
}

func TestAuthenticateStatus(t *testing.T) {
	m := newTestManager()
	m.node.Options.Authenticate = func(_ context.Context, c hook.Credentials) (hook.Identity, error) {
		switch c.Token {
		case "valid":
			return hook.Identity{Name: "ann"}, nil
		case "expired":
			return hook.Identity{Expires: time.Unix(1, 0)}, nil
		case "panic":
			panic("authenticator bug")
		}
		return hook.Identity{}, errors.New("unknown token")
	}
	for _, tt := range []struct {
		token, origin string
		want          int
	}{
		{"valid", "", http.StatusOK},
		{"valid", "https://other.test", http.StatusForbidden},
		{"", "", http.StatusUnauthorized},
		{"wrong", "", http.StatusUnauthorized},
		{"expired", "", http.StatusUnauthorized},
		{"panic", "", http.StatusInternalServerError},
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Header.Set("Authorization", "Bearer "+tt.token)
		r.Header.Set("Origin", tt.origin)
		id, status, err := m.Authenticate(r, OwnRoute)
		if ok := tt.want == http.StatusOK; status != tt.want || (err == nil) != ok || ok && id.Origin("", nil).Identity.Name != "ann" {
			t.Errorf("%+v: got %v, %d, %v", tt, id, status, err)
		}
	}
}

func TestSubprotocolToken(t *testing.T) {
	for others, want := range map[string]string{"": "", ", a, b": "a, b"} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		r.Header.Set("Sec-Websocket-Protocol", wire.LoginSubprotocol+"x%2Fy"+others)
		stripped, ok := withoutToken(r)
		if got := stripped.Header.Get("Sec-Websocket-Protocol"); got != want || ok != (want != "") {
			t.Errorf("withoutToken left %q, %t; want %q", got, ok, want)
		}
		if got := credentialsOf(r).Token; got != "x/y" {
			t.Errorf("token = %q, want x/y", got)
		}
	}
}

func TestUnauthenticatedLimit(t *testing.T) {
	m := newTestManager()
	m.node.Config.MaxLinks = 8
	fill := func() (admitted []*session) {
		for range 8 {
			if s := (&session{done: make(chan struct{})}); m.admitUnauthenticated(s) == nil {
				admitted = append(admitted, s)
			}
		}
		return admitted
	}
	admitted := fill()
	if len(admitted) != 2 {
		t.Fatalf("admitted %d sessions, want 2", len(admitted))
	}
	m.releaseUnauthenticated(admitted[0])
	m.closeSession(admitted[0]) // must not release a second slot
	if n := len(fill()); n != 1 {
		t.Errorf("admitted %d more sessions, want 1", n)
	}
}
