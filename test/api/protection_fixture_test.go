package mpreg_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A protectiveSetting is an option, a field of Config or a variable that the program does not read.
type protectiveSetting struct {
	options []mpreg.ServerOption
	config  func(*mpreg.Config)

	variable     string
	meansSetting string // the setting that the variable asks for
}

// protectiveSettings has every way to ask for a protection, by name.
//
// Each setting accepts the token "staff", and each authorizer denies the function "delete". A setting that is
// called lenient also accepts the token "guest", or allows every function.
type protectiveSettings map[string]protectiveSetting

func newProtectiveSettings(t *testing.T, ca *testkit.CA) protectiveSettings {
	write := func(text string) string {
		name := filepath.Join(t.TempDir(), "file")
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	option := func(o mpreg.ServerOption) protectiveSetting {
		return protectiveSetting{options: []mpreg.ServerOption{o}}
	}
	loaded := func(o mpreg.Option, err error) protectiveSetting {
		testkit.Must(t, err)
		return option(o)
	}
	accessFile := func(call string, tokens ...string) protectiveSetting {
		var text strings.Builder
		for _, token := range tokens {
			fmt.Fprintf(&text, "[[caller]]\nname = %q\ntoken = 'sha256:%x'\nnode = true\ncall = [%q]\n", token, sha256.Sum256([]byte(token)), call)
		}
		file, err := access.Open(write(text.String()))
		testkit.Must(t, err)
		return protectiveSetting{options: file.Options(testkit.Quiet)}
	}
	allowAll := func(context.Context, *mpreg.Invocation) error { return nil }
	denyDelete := func(_ context.Context, call *mpreg.Invocation) error {
		if call.Function == "delete" {
			return errors.New("denied")
		}
		return nil
	}
	staff := mpreg.Identity{Name: "staff", Node: true}
	tokenFile := write("staff")
	cert, key := ca.Issue("node")
	pair, err := tls.LoadX509KeyPair(cert, key)
	testkit.Must(t, err)
	certificates, cas := []tls.Certificate{pair}, ca.Trusted().RootCAs

	return protectiveSettings{
		"WithToken":             option(mpreg.WithToken("staff")),
		"TokenFromFile":         loaded(mpreg.TokenFromFile(tokenFile)),
		"lenient TokenFromFile": loaded(mpreg.TokenFromFile(write("staff\nguest"))),
		"Config.TokenFile":      {config: func(c *mpreg.Config) { c.TokenFile = tokenFile }},
		"MPREG_TOKEN_FILE":      {variable: "MPREG_TOKEN_FILE", meansSetting: "Config.TokenFile"},

		"WithAuthenticator":         option(mpreg.WithAuthenticator(mpreg.TokenHolder(staff, "staff"))),
		"lenient WithAuthenticator": option(mpreg.WithAuthenticator(mpreg.TokenHolder(staff, "staff", "guest"))),
		"access file":               accessFile("read", "staff"),
		"lenient access file":       accessFile("*", "staff", "guest"),
		"MPREG_ACCESS":              {variable: "MPREG_ACCESS", meansSetting: "lenient access file"},

		"WithAuthorizer":              option(mpreg.WithAuthorizer(denyDelete)),
		"lenient WithAuthorizer":      option(mpreg.WithAuthorizer(allowAll)),
		"WithEntryAuthorizer":         option(mpreg.WithEntryAuthorizer(denyDelete)),
		"lenient WithEntryAuthorizer": option(mpreg.WithEntryAuthorizer(allowAll)),
		"lenient WithDrainAuthorizer": option(mpreg.WithDrainAuthorizer(allowAll)),

		"WithTLS": option(mpreg.WithTLS(&tls.Config{Certificates: certificates})),
		"mutual WithTLS": option(mpreg.WithTLS(&tls.Config{
			Certificates: certificates, ClientCAs: cas, ClientAuth: tls.RequireAndVerifyClientCert,
		})),
		"TLSFromFiles for dialing": loaded(mpreg.TLSFromFiles(mpreg.TLSFiles{CA: ca.File})),
		"mutual TLSFromFiles":      loaded(mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: cert, Key: key, ClientCA: ca.File})),
		"Config.TLSClientCA":       {config: func(c *mpreg.Config) { c.TLSCert, c.TLSKey, c.TLSClientCA = cert, key, ca.File }},
		"MPREG_TLS_CERT":           {variable: "MPREG_TLS_CERT", meansSetting: "WithTLS"},
		"MPREG_TLS_CLIENT_CA":      {variable: "MPREG_TLS_CLIENT_CA", meansSetting: "Config.TLSClientCA"},
	}
}

// newServer returns a node with the named settings, in that order, and with the functions "read" and "delete".
func (all protectiveSettings) newServer(t *testing.T, cfg mpreg.Config, names []string, more ...mpreg.ServerOption) (*mpreg.Server, error) {
	options := []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}
	for _, name := range names {
		setting, ok := all[name]
		if !ok {
			t.Fatalf("unknown setting %q", name)
		}
		options = append(options, setting.options...)
		if setting.config != nil {
			setting.config(&cfg)
		}
		if setting.variable != "" {
			t.Setenv(setting.variable, "a-file")
		}
	}
	s, err := mpreg.NewServer(cfg, append(options, more...)...)
	if err != nil {
		return nil, err
	}
	s.MustRegister("read", func() {})
	s.MustRegister("delete", func() {})
	return s, nil
}
