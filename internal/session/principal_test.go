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
	for _, test := range []struct {
		token        string
		strict, want bool
	}{
		{token: "member", want: true},
		{token: "member", strict: true, want: true},
		{token: "", want: true}, // as anonymousToken
		{token: "", strict: true},
		{token: "wrong"},
		{token: "panic"},
	} {
		m := newNodeManager("member", anonymousToken)
		m.node.Config.StrictSecurity = test.strict
		if _, err := m.identifyNode(t.Context(), hook.Credentials{Token: test.token}); (err == nil) != test.want {
			t.Errorf("token %q, strict %t: got %v, want it accepted: %t", test.token, test.strict, err, test.want)
		}
	}
}

func TestUncheckedNodeExpiresOnceNodesAreRecognized(t *testing.T) {
	m := newNodeManager()
	p, err := m.renew(t.Context(), m.unrecognizedNode())
	testkit.Must(t, err)
	m.recognizesNodes.Store(true)
	if _, err := m.renew(t.Context(), p); err == nil {
		t.Error("the unchecked node was renewed, want an error now that the authenticator can check nodes")
	}
}

func TestRequestThatBypassesClientCertificates(t *testing.T) {
	for _, strict := range []bool{false, true} {
		m := newTestManager()
		m.node.Config.StrictSecurity = strict
		config.WithTLS(&tls.Config{ClientAuth: tls.RequireAndVerifyClientCert})(&m.node.Options.CommonOptions)
		_, rejection, _ := m.identify(httptest.NewRequest(http.MethodGet, "/", nil), IfVerified)
		if strict {
			testkit.WantError(t, "request to a strict node", rejection, rpcerr.Unauthenticated, rpcerr.ExecutedNo)
		} else if got := m.SecurityWarnings(); rejection != nil || !slices.Contains(got, config.CertificateBypassed) {
			t.Errorf("got %v and the warnings %v, want success and a warning", rejection, got)
		}
	}
}

func TestCallerMatchesOnlyItsOwnRequest(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("Authorization", "Bearer member")
	caller, _, rejection := newNodeManager("member").Authenticate(r, IfConfigured)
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
