package mpreg_test

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const sharedName = "shop.default.svc"

// replicaConfig returns the settings of a node with mutual TLS, whose certificate has a name but not its address.
func replicaConfig(ca *testkit.CA, peers ...string) mpreg.Config {
	cert, key := ca.IssueName(sharedName)
	return mpreg.Config{TLSCert: cert, TLSKey: key, TLSCA: ca.File, TLSClientCA: ca.File, TLSServerName: sharedName, Peers: peers}
}

func TestClientDiscoversNodesWithoutNames(t *testing.T) {
	ca := testkit.NewCA(t)
	cfg := replicaConfig(ca)
	first := nodetest.NewServer(t, cfg)
	stop := nodetest.Run(t, first)
	cfg.Peers = []string{first.URL()}
	second := nodetest.Serve(t, cfg)
	nodetest.Acquainted(t, first, second)

	for name, value := range map[string]string{
		"URL": first.URL(), "TLS_CA": ca.File, "TLS_CERT": cfg.TLSCert, "TLS_KEY": cfg.TLSKey, "TLS_SERVER_NAME": sharedName,
	} {
		t.Setenv("MPREG_"+name, value)
	}
	client, err := mpreg.ClientFromEnv()
	testkit.Must(t, err)
	defer client.Close()
	_, err = client.Call(t.Context(), "echo", 1)
	testkit.Must(t, err)
	testkit.Must(t, stop())
	if _, err := client.Call(t.Context(), "echo", 1); err != nil {
		t.Errorf("a call through the discovered node: %v", err)
	}
}

func TestServerNameIsVerified(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.IssueName(sharedName)
	nameless := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key})
	cert, key = ca.Issue("other")
	byAddress := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key})
	files, name := withFiles(t, mpreg.TLSFiles{CA: ca.File}), mpreg.WithTLSServerName(sharedName)
	own, pinned := ca.Trusted(), &tls.Config{RootCAs: ca.Trusted().RootCAs, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS12}
	for what, row := range map[string]struct {
		node    *mpreg.Server
		options []mpreg.ClientOption
		says    string // empty if the call succeeds
	}{
		"the name before the files":      {nameless, []mpreg.ClientOption{name, files}, ""},
		"WithTLS":                        {nameless, []mpreg.ClientOption{mpreg.WithTLS(own), name}, ""},
		"WithTLS with a name":            {byAddress, []mpreg.ClientOption{mpreg.WithTLS(pinned), name}, ""},
		"no name":                        {nameless, []mpreg.ClientOption{files}, "add the address to the certificate, or set MPREG_TLS_SERVER_NAME"},
		"another name":                   {nameless, []mpreg.ClientOption{files, mpreg.WithTLSServerName("bank")}, "not bank; set MPREG_TLS_SERVER_NAME"},
		"a certificate for the URL only": {byAddress, []mpreg.ClientOption{files, name}, sharedName},
		"the system's CAs":               {nameless, []mpreg.ClientOption{name}, "TLS handshake"},
	} {
		_, err := nodetest.Connect(t, row.node.URL(), row.options...).Call(t.Context(), "echo", 1)
		if row.says == "" && err != nil || row.says != "" && (!errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), row.says)) {
			t.Errorf("%s: got %v, want %q", what, err, row.says)
		}
	}
	if own.ServerName != "" {
		t.Errorf("the program's own configuration now has the name %q", own.ServerName)
	}
}

func TestServerNameKeepsReloading(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	renewed := replicaConfig(testkit.NewCA(t))
	seed := nodetest.Serve(t, renewed)
	cfg := replicaConfig(testkit.NewCA(t), seed.URL())
	joining := nodetest.Serve(t, cfg)
	for to, from := range map[string]string{cfg.TLSCert: renewed.TLSCert, cfg.TLSKey: renewed.TLSKey, cfg.TLSCA: renewed.TLSCA} {
		data, err := os.ReadFile(from)
		testkit.Must(t, err)
		testkit.Must(t, atomicfile.Write(to, data, atomicfile.Private))
	}
	nodetest.Acquainted(t, seed, joining)
}
