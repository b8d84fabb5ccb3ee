package session

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

// newNodeManager returns a manager whose authenticator lets the given tokens join as nodes, and panics on "panic".
func newNodeManager(tokens ...string) *Manager {
	m := newTestManager()
	m.node.Options.Authenticate = func(_ context.Context, c hook.Credentials) (hook.Identity, error) {
		if c.Token == "panic" {
			panic("authenticator bug")
		}
		if !slices.Contains(tokens, c.Token) {
			return hook.Identity{}, errors.New("unknown token")
		}
		return hook.Identity{Node: true}, nil
	}
	return m
}

func TestWhichDialedNodeMayJoin(t *testing.T) {
	const here, elsewhere = "127.0.0.1:1", "10.0.0.2:1"
	for _, test := range []struct {
		token, addr            string
		strict, insecure, want bool
	}{
		{token: "member", addr: elsewhere, want: true},
		{token: "member", addr: elsewhere, strict: true, want: true},
		{token: "", addr: here, want: true}, // as anonymousToken
		{token: "", addr: here, strict: true, insecure: true},
		{token: "", addr: elsewhere},
		{token: anonymousToken, addr: elsewhere},
		{token: "", addr: elsewhere, insecure: true, want: true},
		{token: "wrong", addr: here, insecure: true},
		{token: "panic", addr: here},
	} {
		m := newNodeManager("member", anonymousToken)
		m.node.Config.StrictSecurity, m.node.Config.Insecure = test.strict, test.insecure
		c := hook.Credentials{Token: test.token, RemoteAddr: test.addr, Headers: new(http.Header)}
		if _, err := m.identifyNode(t.Context(), c); (err == nil) != test.want {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}

func TestRequestCannotBypassClientCertificates(t *testing.T) {
	m := newTestManager()
	config.WithTLS(&tls.Config{ClientAuth: tls.RequireAndVerifyClientCert})(&m.node.Options.CommonOptions)
	_, rejection, _ := m.identify(httptest.NewRequest(http.MethodGet, "/", nil), HostHandler)
	testkit.WantError(t, "request without a certificate", rejection, rpcerr.Unauthenticated, rpcerr.ExecutedNo)
}

func TestCallerMatchesOnlyItsOwnRequest(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Authorization", "Bearer member")
	caller, _, rejection := newNodeManager("member").Authenticate(r, OwnRoute)
	if rejection != nil || !caller.MatchesRequest(r) {
		t.Fatalf("got %v, want a caller that matches its request", rejection)
	}
	for difference, change := range map[string]func(*http.Request){
		"address":     func(r *http.Request) { r.RemoteAddr = "192.0.2.9:1" },
		"certificate": func(r *http.Request) { r.TLS = new(tls.ConnectionState) },
		"header":      func(r *http.Request) { r.Header.Set("X-User", "other") },
	} {
		other := r.Clone(t.Context())
		change(other)
		if caller.MatchesRequest(other) {
			t.Errorf("a request with another %s matches, want it to be authenticated itself", difference)
		}
	}
}
