package mpreg_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestProtectionNotInEffect(t *testing.T) {
	ca := testkit.NewCA(t)
	settings := newProtectiveSettings(t, ca)
	settings["WithTLS with unused CAs"] = protectiveSetting{options: []mpreg.ServerOption{mpreg.WithTLS(&tls.Config{
		Certificates: []tls.Certificate{ca.Sign(x509.Certificate{})}, ClientCAs: ca.Trusted().RootCAs,
	})}}
	for _, unknown := range []string{"MPREG_TLS_CLIENTCA", "MPREG_TOKEN_PATH", "MPREG_ACCESS_FILE", "MPREG_STRICT", "MPREG_PEER"} {
		settings[unknown] = protectiveSetting{variable: unknown}
	}
	settings["ws mount"] = protectiveSetting{options: []mpreg.ServerOption{mpreg.WithMount("ws://localhost")}}
	settings["wss mount"] = protectiveSetting{options: []mpreg.ServerOption{mpreg.WithMount("wss://localhost")}}
	settings["access rules"] = protectiveSetting{options: settings["access file"].options[1:]}
	settings["no authenticator"] = protectiveSetting{options: []mpreg.ServerOption{mpreg.WithAuthenticator(nil)}}
	settings["MPREG_TLS_CA"] = protectiveSetting{variable: "MPREG_TLS_CA"}
	settings["TLS callback"] = protectiveSetting{options: []mpreg.ServerOption{mpreg.WithTLS(&tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("not called") },
	})}}
	for list, want := range map[string]string{
		"TokenFromFile, WithToken":                      "WithToken replaces the token of an earlier TokenFromFile",
		"mutual TLSFromFiles, TLSFromFiles for dialing": "TLSFromFiles replaces the TLS configuration",
		"access file, WithAuthenticator":                "WithAuthenticator replaces the authenticator of an earlier access.File.Options",
		"access file, lenient WithDrainAuthorizer":      "WithDrainAuthorizer replaces",
		"lenient WithDrainAuthorizer, access file":      "of an earlier WithDrainAuthorizer",
		"WithAuthenticator, no authenticator":           "WithAuthenticator replaces",
		"MPREG_ACCESS, WithEntryAuthorizer":             "MPREG_ACCESS is ignored",
		"MPREG_TLS_CLIENTCA, WithToken":                 "rename it to MPREG_TLS_CLIENT_CA",
		"WithAuthorizer, lenient WithAuthorizer":        "pass one authorizer that makes both checks",
		"MPREG_TOKEN_FILE":                              "MPREG_TOKEN_FILE is ignored",
		"MPREG_TLS_CERT, ws mount":                      "does not apply to a mounted node",
		"MPREG_ACCESS_FILE, WithToken":                  "rename it to MPREG_ACCESS",
		"MPREG_STRICT":                                  "rename it to MPREG_STRICT_SECURITY",
		"TLS callback, TokenFromFile":                   "WithTLS has GetConfigForClient",
		"MPREG_TLS_CA":                                  "MPREG_TLS_CA is ignored",
		"WithTLS with unused CAs":                       "WithTLS has ClientCAs",
		"WithTLS, ws mount":                             "mounted at a ws:// URL",

		// The manual describes these setups.
		"mutual WithTLS":                                        "",
		"mutual WithTLS, wss mount":                             "",
		"MPREG_TOKEN_FILE, WithToken":                           "",
		"MPREG_TOKEN_PATH, MPREG_STRICT, MPREG_PEER, WithToken": "",
		"Config.TLSClientCA, Config.TokenFile, MPREG_TOKEN_FILE, MPREG_TLS_CERT, MPREG_TLS_CLIENT_CA":    "",
		"WithToken, WithAuthenticator, WithAuthorizer, WithEntryAuthorizer, lenient WithDrainAuthorizer": "",
		"Config.TokenFile, access file, MPREG_ACCESS, WithEntryAuthorizer, WithAuthorizer":               "",
		"access rules, WithAuthenticator":                                  "",
		"no authenticator, WithAuthenticator":                              "",
		"TokenFromFile, TLSFromFiles for dialing, MPREG_TLS_CA, wss mount": "",
	} {
		t.Run(list, func(t *testing.T) {
			_, err := settings.newServer(t, mpreg.Config{}, strings.Split(list, ", "))
			if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("NewServer = %v, want the error %q", err, want)
			}
		})
	}
}

// TestStrictSecurityVariable has a program that does not read the environment.
func TestStrictSecurityVariable(t *testing.T) {
	t.Chdir(t.TempDir())
	for env, want := range map[string]string{
		"MPREG_STRICT_SECURITY=yes":                          "no authentication",
		"MPREG_STRICT_SECURITY=true\nMPREG_TOKEN_FILE=token": "ConfigFromEnv",
		"MPREG_STRICT_SECURITY=maybe":                        "MPREG_STRICT_SECURITY",
		"MPREG_STRICT_SECURITY=false\nMPREG_PORT=unreadable": "<nil>",
	} {
		testkit.Must(t, os.WriteFile(".env", []byte(env), 0o600))
		_, err := mpreg.NewServer(mpreg.Config{})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q, NewServer = %v, want %s", env, err, want)
		}
		if _, err := mpregtest.NewCluster(t, 1).Client().Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("with %q, a call of a test node failed: %v", env, err)
		}
	}
}

func TestAuthenticatorOutage(t *testing.T) {
	sessions := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{}, fmt.Errorf("private-host is down: %w", mpreg.Unavailable)
	}
	ca := testkit.NewCA(t)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.AnyOf(mpreg.TokenHolder(mpreg.Identity{}, "other"), sessions)),
		mpreg.WithMount("wss://localhost"), mpreg.WithClientCAs(ca.Trusted().RootCAs))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/call/echo", http.NoBody)
	r.TLS.PeerCertificates = []*x509.Certificate{ca.Sign(x509.Certificate{}).Leaf}
	if _, err := s.ClientFor(r); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("ClientFor with only a certificate = %v, want unavailable", err)
	}
	r.Header.Set("Authorization", "Bearer valid")
	for range 6 { // enough for a symptom
		w := httptest.NewRecorder()
		s.HTTP().ServeHTTP(w, r)
		if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "private-host") {
			t.Errorf("got status %d and %s, want 503 without the authenticator's text", w.Code, w.Body)
		}
	}
	if got := fmt.Sprint(s.Status().Symptoms); strings.Contains(got, "private-host") {
		t.Errorf("the symptoms reveal the authenticator's text: %s", got)
	}
}

// A function is the only source of a node's token, and replaces it.
func TestNodeFollowsItsTokenFunc(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var current atomic.Value
		current.Store("first")
		get := func(context.Context) (string, error) { return current.Load().(string), nil }
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithTokenFunc(get)}
		}))
		following, stale := c.Client(mpreg.WithTokenFunc(get), mpreg.WithTLS(new(tls.Config))), c.Client(mpreg.WithToken("first"))
		_, err := stale.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)
		c.Node(1).Server().MustRegister("long", func() { testkit.Delay(100 * time.Second) })
		c.WaitConverged()
		long := testkit.Later(func() (mpreg.Value, error) { return c.Node(0).Server().Client().Call(t.Context(), "long") })
		for i := range 1200 {
			if i == 295 { // just before the open connections are checked
				current.Store("second")
			}
			for _, node := range c.Nodes() {
				_, err = following.With(mpreg.OnNode(node.Name())).Call(t.Context(), "echo", 1)
				testkit.Must(t, err)
			}
			testkit.Pass(100 * time.Millisecond)
		}
		testkit.Must(t, (<-long).Err)
		_, err = stale.Call(t.Context(), "echo", 1)
		testkit.WantError(t, "a call with the replaced token", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
	})
}

func TestRecentErrorsNeedNodeCredentials(t *testing.T) {
	authenticate := mpreg.AnyOf(
		mpreg.TokenHolder(mpreg.Identity{Name: "nodes", Node: true}, "node"),
		mpreg.TokenHolder(mpreg.Identity{Name: "bob"}, "named"), mpreg.TokenHolder(mpreg.Identity{Worker: true}, "unnamed"))
	c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithToken("node"), mpreg.WithAuthenticator(authenticate)}
	}))
	for _, node := range c.Nodes() {
		_, err := c.Node(0).Server().Client().With(mpreg.OnNode(node.Name())).Call(t.Context(), "mpreg.requests")
		testkit.Must(t, err)
		_, err = c.Client(mpreg.WithToken("node"), mpreg.OnNode(node.Name())).Call(t.Context(), "mpreg.requests")
		testkit.Must(t, err)
		for _, token := range []string{"named", "unnamed"} {
			_, err = c.Client(mpreg.WithToken(token), mpreg.OnNode(node.Name())).Call(t.Context(), "mpreg.requests")
			testkit.WantError(t, token, err, mpreg.PermissionDenied, mpreg.ExecutedNo)
		}
	}
	const graph = `{"cmds": [{"name": "a", "fun": "mpreg.status"}, {"name": "b", "fun": "mpreg.requests"}]}`
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/run", strings.NewReader(graph))
	r.Header.Set("Authorization", "Bearer named")
	w := httptest.NewRecorder()
	if c.Node(0).Server().HTTP().ServeHTTP(w, r); w.Code != http.StatusForbidden {
		t.Errorf("a call graph over HTTP got status %d and %s, want 403", w.Code, w.Body)
	}
}
