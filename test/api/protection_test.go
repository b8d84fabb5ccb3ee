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
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestSecurityWarnings(t *testing.T) {
	settings := newProtectiveSettings(t, testkit.NewCA(t))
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
		"MPREG_TOKEN_FILE, WithToken":                   "MPREG_TOKEN_FILE is ignored",
		"TLS callback, TokenFromFile":                   "WithTLS has GetConfigForClient",
		"MPREG_TLS_CA":                                  "MPREG_TLS_CA is ignored",
		"WithTLS with unused CAs":                       "WithTLS has ClientCAs",
		"mutual WithTLS, wss mount":                     "WithTLS requires client certificates",
		"WithTLS, ws mount":                             "mounted at a ws:// URL",

		// The manual describes these setups.
		"mutual WithTLS": "",
		"Config.TLSClientCA, Config.TokenFile, MPREG_TOKEN_FILE, MPREG_TLS_CERT, MPREG_TLS_CLIENT_CA":    "",
		"WithToken, WithAuthenticator, WithAuthorizer, WithEntryAuthorizer, lenient WithDrainAuthorizer": "",
		"Config.TokenFile, access file, MPREG_ACCESS, WithEntryAuthorizer, WithAuthorizer":               "",
		"access rules, WithAuthenticator":                                  "",
		"no authenticator, WithAuthenticator":                              "",
		"TokenFromFile, TLSFromFiles for dialing, MPREG_TLS_CA, wss mount": "",
	} {
		t.Run(list, func(t *testing.T) {
			check := func(source, got string) {
				if !strings.Contains(got, want) || (want == "" && got != "") {
					t.Errorf("%s: got %q, want %q", source, got, want)
				}
			}
			names := strings.Split(list, ", ")
			var log testkit.Journal
			s, err := settings.newServer(t, mpreg.Config{}, names, mpreg.WithLogger(log.Logger()))
			testkit.Must(t, err)
			stop := nodetest.Run(t, s)
			check("status", securityWarnings(s))
			testkit.Must(t, stop())
			_, logged, _ := strings.Cut(strings.Join(log.Final(t), "\n"), "protection not in effect")
			check("log", logged)

			refusal := ""
			if _, err := settings.newServer(t, mpreg.Config{StrictSecurity: true}, names); err != nil {
				refusal = err.Error()
			}
			check("error of a strict node", refusal)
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
		_, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithToken("only for nodes"))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with %q, NewServer = %v, want %s", env, err, want)
		}
		if got := securityWarnings(mpregtest.NewCluster(t, 1).Node(0).Server()); got != "" {
			t.Errorf("with %q, a test node has the warning %q, want none", env, got)
		}
	}
}

func TestAuthenticatorOutage(t *testing.T) {
	sessions := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		return mpreg.Identity{}, fmt.Errorf("private-host is down: %w", mpreg.Unavailable)
	}
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.AnyOf(mpreg.TokenHolder(mpreg.Identity{}, "other"), sessions)))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/call/echo", http.NoBody)
	r.TLS.VerifiedChains = [][]*x509.Certificate{{{}}}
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
