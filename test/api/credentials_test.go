package mpreg_test

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// withFiles returns the option of TLS files.
func withFiles(t *testing.T, f mpreg.TLSFiles) mpreg.Option {
	t.Helper()
	option, err := mpreg.TLSFromFiles(f)
	testkit.Must(t, err)
	return option
}

// withTokens writes a token file, and returns its name and its option.
func withTokens(t *testing.T, lines string) (string, mpreg.Option) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "token")
	testkit.Must(t, os.WriteFile(name, []byte(lines), 0o600))
	option, err := mpreg.TokenFromFile(name)
	testkit.Must(t, err)
	return name, option
}

// TestCertificateIsReplaced: new connections see a new certificate, and those that are open go on.
func TestCertificateIsReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key})
	before := nodetest.Connect(t, s.URL(), withFiles(t, mpreg.TLSFiles{CA: ca.File}))
	if _, err := before.Call(t.Context(), "echo", 1); err != nil {
		t.Fatal(err)
	}

	other := testkit.NewCA(t)
	newCert, newKey := other.Issue("node")
	testkit.Must(t, atomicfile.Rename(newCert, cert)) // a moment without the key that belongs to it
	if _, err := nodetest.Connect(t, s.URL(), withFiles(t, mpreg.TLSFiles{CA: ca.File})).Call(t.Context(), "echo", 1); err != nil {
		t.Errorf("while only one of two files is replaced: %v", err)
	}
	testkit.Must(t, atomicfile.Rename(newKey, key))
	testkit.Eventually(t, "the new certificate", func() bool {
		c := mpreg.NewClient(s.URL(), withFiles(t, mpreg.TLSFiles{CA: other.File}))
		defer c.Close()
		_, err := c.Call(t.Context(), "echo", 1)
		return err == nil
	})
	if _, err := nodetest.Connect(t, s.URL(), withFiles(t, mpreg.TLSFiles{CA: ca.File})).Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("a client that trusts the earlier certificate: %v", err)
	}
	if _, err := before.Call(t.Context(), "echo", 1); err != nil {
		t.Errorf("a connection that was open: %v", err)
	}
}

// TestClientCA: a node that asks for certificates joins only nodes, and serves only callers, that
// have one. Its health needs none.
func TestClientCA(t *testing.T) {
	ca := testkit.NewCA(t)
	cfg := mpreg.Config{TLSCA: ca.File, TLSClientCA: ca.File}
	cfg.TLSCert, cfg.TLSKey = ca.Issue("node")
	s := nodetest.Serve(t, cfg)
	cfg.Peers = []string{s.URL()}
	nodetest.Acquainted(t, s, nodetest.Serve(t, cfg))

	cert, key := ca.Issue("caller")
	foreign, foreignKey := testkit.NewCA(t).Issue("stranger")
	for name, row := range map[string]struct {
		files mpreg.TLSFiles
		says  string // empty if the call succeeds
	}{
		"with a certificate":    {mpreg.TLSFiles{CA: ca.File, Cert: cert, Key: key}, ""},
		"without one":           {mpreg.TLSFiles{CA: ca.File}, "client certificate signed by a trusted CA is required"},
		"with one of elsewhere": {mpreg.TLSFiles{CA: ca.File, Cert: foreign, Key: foreignKey}, "certificate"},
	} {
		_, err := nodetest.Connect(t, s.URL(), withFiles(t, row.files)).Call(t.Context(), "echo", 1)
		if row.says == "" && err != nil || row.says != "" && (err == nil || !strings.Contains(err.Error(), row.says)) {
			t.Errorf("%s: want %q, got %v", name, row.says, err)
		}
	}

	web := &http.Client{Transport: &http.Transport{TLSClientConfig: ca.Trusted()}}
	defer web.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.Replace(s.URL(), "wss", "https", 1)+"/healthz", http.NoBody)
	testkit.Must(t, err)
	response, err := web.Do(request)
	testkit.Must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("health without a certificate: %s", response.Status)
	}
}

// TestTokenFile: the token of a file is asked of everybody and shown to other nodes, and can be
// replaced without a moment in which no token works.
func TestTokenFile(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	name, shown := withTokens(t, "\ufeff# of the cluster\r\n\r\n old \r\n")
	s := nodetest.Serve(t, mpreg.Config{TokenFile: name})
	nodetest.Acquainted(t, s, nodetest.Serve(t, mpreg.Config{TokenFile: name, Peers: []string{s.URL()}}))
	call := func(option mpreg.ClientOption) error {
		c := mpreg.NewClient(s.URL(), option)
		defer c.Close()
		_, err := c.Call(t.Context(), "echo", 1)
		return err
	}
	for wrong, option := range map[string]mpreg.ClientOption{
		"no token": nil, "another one": mpreg.WithToken("new"), "a part": mpreg.WithToken("ol"), "the comment": mpreg.WithToken("# of the cluster"),
	} {
		if err := call(option); !errors.Is(err, mpreg.Unauthenticated) {
			t.Errorf("%s: got %v, want unauthenticated", wrong, err)
		}
	}
	testkit.Must(t, call(shown))
	testkit.Must(t, os.WriteFile(name, []byte("new\nold\n"), 0o600))
	testkit.Eventually(t, "the new token", func() bool { return call(mpreg.WithToken("new")) == nil })
	testkit.Must(t, call(mpreg.WithToken("old")))
	testkit.Must(t, call(shown))
	testkit.Must(t, os.WriteFile(name, []byte("new\n"), 0o600))
	testkit.Eventually(t, "the end of the old token", func() bool { return errors.Is(call(mpreg.WithToken("old")), mpreg.Unauthenticated) })
	testkit.Must(t, call(shown))
}

// TestInvalidCredentialFiles: the error names the file or the setting.
func TestInvalidCredentialFiles(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("one")
	_, otherKey := ca.Issue("other")
	empty, _ := withTokens(t, "token")
	testkit.Must(t, os.WriteFile(empty, []byte("# none\n"), 0o600))
	for want, cfg := range map[string]mpreg.Config{
		"MPREG_TLS_KEY":                      {TLSCert: cert},
		"MPREG_TLS_CERT":                     {TLSKey: key},
		"Config.TLSCert":                     {TLSClientCA: ca.File},
		otherKey:                             {TLSCert: cert, TLSKey: otherKey},
		key + " contains no PEM certificate": {TLSCA: key},
		"missing.pem":                        {TLSCA: "missing.pem"},
		"missing":                            {TokenFile: "missing"},
		empty + " contains no tokens":        {TokenFile: empty},
		"line 1 of " + cert:                  {TokenFile: cert},
	} {
		if _, err := mpreg.NewServer(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: want %q, got %v", cfg, want, err)
		}
	}
	for want, options := range map[string][]mpreg.ServerOption{
		"MPREG_TLS_CERT":   {mpreg.WithTLS(ca.Trusted())},
		"MPREG_TOKEN_FILE": {mpreg.WithToken("another")},
	} {
		name, _ := withTokens(t, "token")
		if _, err := mpreg.NewServer(mpreg.Config{TLSCert: cert, TLSKey: key, TokenFile: name}, options...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// everywhere listens on loopback, and says that other machines reach it.
type everywhere struct{ net.Listener }

func (everywhere) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: 6747} }

// TestOpenNode: a node that other machines reach says at its start which of the two settings it
// lacks that make it safe.
func TestOpenNode(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	name, _ := withTokens(t, "secret")
	for _, row := range []struct {
		cfg      mpreg.Config
		settings []string
	}{
		{mpreg.Config{}, []string{"MPREG_TOKEN_FILE"}}, // it has no traffic to encrypt
		{mpreg.Config{Insecure: true}, []string{"MPREG_TLS_CERT", "MPREG_TOKEN_FILE"}},
		{mpreg.Config{TLSCert: cert, TLSKey: key}, []string{"MPREG_TOKEN_FILE"}},
		{mpreg.Config{TokenFile: name}, []string{"MPREG_TLS_CERT"}},
		{mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File}, nil},
		{mpreg.Config{TLSCert: cert, TLSKey: key, TokenFile: name}, nil},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		testkit.Must(t, err)
		log := new(testkit.Journal)
		s := nodetest.NewServer(t, row.cfg, mpreg.WithListener(everywhere{l}), mpreg.WithLogger(log.Logger()))
		testkit.Must(t, nodetest.Run(t, s)())
		text := strings.Join(log.Final(t), "\n")
		for _, setting := range []string{"MPREG_TLS_CERT", "MPREG_TOKEN_FILE"} {
			if strings.Contains(text, setting) != slices.Contains(row.settings, setting) {
				t.Errorf("%+v: want %q, logged %q", row.cfg, row.settings, text)
			}
		}
	}
}
