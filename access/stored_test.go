package access

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"
	"github.com/pelletier/go-toml/v2"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// The samples name this issuer, and keys.json and keys.pem have the public key of signingKey(storedKey).
const (
	storedIssuer = "https://127.0.0.1:1/realms/main"
	storedKey    = "stored"
)

// storedDecisions is the content of NAME.want.toml, which says what the sample NAME.toml decides.
type storedDecisions struct {
	Credentials []storedCredentials
	Calls       []storedCall
	NodeCalls   []storedCall `toml:"node_calls"`
	Clients     []storedClient
	Audit       *struct{ Token, Logged, Unlogged string }
	Faults      []string // a part of each mistake that is reported
	Fetched     []string // the paths that the node requests from the identity provider
}

// storedCredentials are a token, a certificate or a JWT, with the entry that they get.
type storedCredentials struct {
	Token      string
	Host       string
	URI        string
	CommonName string `toml:"common_name"`
	Claims     map[string]any
	NoAudience bool   `toml:"no_audience"`
	Secret     string // signs the JWT with HS256

	Caller string // empty if they are rejected
	Node   bool
}

type storedCall struct {
	Caller, Function string
	Locs             []string
	Allowed          bool
}

type storedClient struct {
	Token       string
	Burst, Rate int
	Offer       bool
}

// TestStoredAccessFiles opens a sample of each format, named after the commit that introduced it. Users keep their files, so
// a sample must never change.
func TestStoredAccessFiles(t *testing.T) {
	const directory = "testdata/stored"
	files, err := os.ReadDir(directory)
	testkit.Must(t, err)
	for _, file := range files {
		name := file.Name()
		if name == "keys.json" || name == "keys.pem" || strings.HasSuffix(name, ".want.toml") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(directory, strings.TrimSuffix(name, ".toml")+".want.toml"))
			testkit.Must(t, err)
			var want storedDecisions
			testkit.Must(t, toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&want))
			if len(want.Credentials) == 0 {
				t.Fatal("the sample has no expectations")
			}
			synctest.Test(t, func(t *testing.T) {
				ca := testkit.NewCA(t) // its file is the ca.pem that the samples name
				testkit.Must(t, os.CopyFS(filepath.Dir(ca.File), os.DirFS(directory)))
				f, err := Open(filepath.Join(filepath.Dir(ca.File), name))
				testkit.Must(t, err)
				want.checkCredentials(t, f, ca)
				want.checkCalls(t, f)
				for _, client := range want.Clients {
					client.check(t, f)
				}
				if want.Audit != nil {
					want.checkAudit(t, f)
				}
			})
		})
	}
}

func (want *storedDecisions) checkCredentials(t *testing.T, f *File, ca *testkit.CA) {
	p := f.source.Latest(testkit.Quiet)
	var faults []string
	if _, err := f.Validate(); err != nil {
		faults = strings.Split(err.Error(), "\n")
	}
	if !slices.EqualFunc(faults, want.Faults, strings.Contains) {
		t.Errorf("got the faults %q, want %q", faults, want.Faults)
	}
	fake := newFakeProvider(t, storedKey)
	if remote := p.jwt.remote(); remote != nil {
		serveStoredProvider(t, fake, ca, remote.provider)
	}
	for _, c := range want.Credentials {
		token, certificate := c.present(t)
		got, err := p.identify(t.Context(), testkit.Quiet, token, certificate)
		switch {
		case err != nil && c.Caller != "":
			t.Errorf("%+v: got %v, want success", c, err)
		case err == nil && (got.Name != c.Caller || got.Node != c.Node):
			t.Errorf("%+v: got the caller %q with node = %t", c, got.Name, got.Node)
		}
	}
	fake.mu.Lock()
	defer fake.mu.Unlock()
	if got := slices.Sorted(maps.Keys(fake.requests)); !slices.Equal(got, want.Fetched) {
		t.Errorf("fetched %q, want %q", got, want.Fetched)
	}
}

// serveStoredProvider leads client to fake, in memory. Unlike fakeProvider.intercept it keeps TLS, so that the key ca counts.
func serveStoredProvider(t *testing.T, fake *fakeProvider, ca *testkit.CA, client *provider) {
	fake.issuer = storedIssuer
	fake.override("/realms/main"+discoveryPath, respond(fmt.Sprintf(`{"issuer": %q, "jwks_uri": %q}`, storedIssuer, storedIssuer+"/keys")))
	network := testkit.NewNetwork("127.0.0.1")
	certificate := ca.Sign(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	server := &http.Server{Handler: fake}
	go server.Serve(tls.NewListener(network["127.0.0.1"], &tls.Config{Certificates: []tls.Certificate{certificate}}))
	t.Cleanup(func() {
		testkit.Pass(time.Minute) // on a pipe, both ends of a closing TLS connection wait for a reader until they time out
		server.Close()
	})
	transport, err := client.transport()
	testkit.Must(t, err)
	transport.(*http.Transport).DialContext = network.Dial
	client.transport = func() (http.RoundTripper, error) { return transport, nil }
}

func (c storedCredentials) present(t *testing.T) (token string, certificate *x509.Certificate) {
	claims := maps.Clone(c.Claims)
	if c.NoAudience {
		claims["aud"] = nil
	}
	switch {
	case c.Host != "":
		return "", &x509.Certificate{DNSNames: []string{c.Host}}
	case c.URI != "":
		return "", withURI(t, c.URI)
	case c.CommonName != "":
		return "", &x509.Certificate{Subject: pkix.Name{CommonName: c.CommonName}}
	case c.Secret != "":
		return signJWT(t, "HS256", []byte(c.Secret), "shared", storedIssuer, claims), nil
	case claims != nil:
		return signJWT(t, "EdDSA", signingKey(storedKey), storedKey, storedIssuer, claims), nil
	}
	return c.Token, nil
}

func (want *storedDecisions) checkCalls(t *testing.T, f *File) {
	for _, c := range want.Calls {
		if got, why := f.Check(c.Caller, c.Function, c.Locs...); got != c.Allowed {
			t.Errorf("%s calls %s at %q: got %t (%s), want %t", c.Caller, c.Function, c.Locs, got, why, c.Allowed)
		}
	}
	for _, c := range want.NodeCalls {
		if got, why := f.CheckNodes(c.Function, c.Caller); got != c.Allowed {
			t.Errorf("the node %s calls %s: got %t (%s), want %t", c.Caller, c.Function, got, why, c.Allowed)
		}
	}
}

// check measures the client's limits on a node, and tries to register a function there.
func (want storedClient) check(t *testing.T, f *File) {
	n := serveFile(t, f)
	accepted := func() (calls int) {
		for calls < 100 && n.callHTTP(want.Token) == http.StatusOK {
			calls++
		}
		return calls
	}
	got := storedClient{Token: want.Token, Burst: accepted()}
	testkit.Pass(time.Second + time.Millisecond)
	got.Rate = accepted()

	worker := testkit.DialWorker(t, n.URL(), websocket.Dialer{NetDialContext: n.network.Dial})
	worker.Send(fmt.Sprintf(`{"role":"auth","u":"a","token":%q}`, want.Token))
	worker.Receive()
	worker.Notify(`{"what":"HELLO","offers":[{"fun":"f"}]}`)
	got.Offer = strings.Contains(worker.Next(), `"r":"ADDED"`)
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func (want *storedDecisions) checkAudit(t *testing.T, f *File) {
	log := &testkit.Journal{All: true}
	n := &guardedNode{t: t, network: testkit.NewNetwork("node")}
	n.Server = nodetest.NewServer(t, mpreg.Config{}, append(f.Options(log.Logger()), mpreg.WithListener(n.network["node"]))...)
	n.MustRegister(want.Audit.Logged, func(int) {})
	nodetest.Run(t, n.Server)
	client := n.connect(want.Audit.Token)
	for function, logged := range map[string]bool{want.Audit.Logged: true, want.Audit.Unlogged: false} {
		_, err := client.Call(t.Context(), function, 1)
		testkit.Must(t, err)
		synctest.Wait()
		if lines := strings.Join(log.Take(), "\n"); strings.Contains(lines, "audit: call allowed") != logged {
			t.Errorf("a call of %s logs %q, want an audit record: %t", function, lines, logged)
		}
	}
}
