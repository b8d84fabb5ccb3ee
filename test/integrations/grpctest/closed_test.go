package grpctest_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/test/integrations/grpctest/testdata/failure"
)

// A deployment is how a program and its operator have tried to protect a node.
type deployment struct {
	env        string // the contents of .env
	access     string // the contents of access.toml
	options    []mpreg.ServerOption
	ignoresEnv bool // the program calls neither ConfigFromEnv nor access.Open
	ownTLS     bool // options has the node's certificate
	byToken    bool // a rightful visitor needs a token

	serves  bool   // rightful visitors are served
	refusal string // part of the error with which the node refuses to start
}

// deployments returns each security setting, both intact and spoiled in each way.
func deployments(w *world) map[string]deployment {
	const nodes = "[[caller]]\nname = 'staff'\nnode = true\ncall = ['*']\n"
	byToken := fmt.Sprintf("%stoken = 'sha256:%x'\n", nodes, sha256.Sum256([]byte("right")))
	byCertificate := nodes + "certificate = 'CN=ops'\n"
	all := map[string]deployment{
		"nothing":  {},
		"strict":   {env: "MPREG_STRICT_SECURITY=true\nMPREG_INSECURE=true\n", refusal: "no authentication"},
		"Insecure": {env: "MPREG_INSECURE=true\nMPREG_TOKEN_FILE=token\n", byToken: true, serves: true},
	}
	token := []mpreg.ServerOption{mpreg.WithToken("right")}
	for variable, d := range map[string]deployment{
		"MPREG_TOKEN_FILE":    {env: "token", byToken: true},
		"MPREG_ACCESS":        {env: "access.toml", access: byToken, options: token, byToken: true},
		"MPREG_TLS_CLIENT_CA": {env: w.ours.File},
	} {
		line := variable + "=" + d.env + "\n"
		spoil := func(how, env, refusal string) {
			d.env, d.refusal, d.serves = env, refusal, refusal == ""
			all[variable+", "+how] = d
		}
		spoil("intact", line, "")
		spoil("missing file", variable+"=missing\n", "missing")
		spoil("misspelled", strings.Replace(line, "=", "S=", 1), "rename it to "+variable)
		spoil("unset reference", variable+"=${SECRET_PATH}\n", variable)
		spoil("appended in UTF-16", strings.Join(strings.Split(line, ""), "\x00")+"\x00", ".env")
		d.ignoresEnv = true
		spoil("ignored", line, variable+" is ignored")
		all[variable+", empty"] = deployment{env: variable + "=\n"}
	}

	mutual := func(change func(*tls.Config)) mpreg.ServerOption {
		c := w.tlsOf(w.ours)
		c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, w.ours.Trusted().RootCAs
		change(c)
		return mpreg.WithTLS(c)
	}
	onlyOurs := func(state tls.ConnectionState) error {
		_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: w.ours.Trusted().RootCAs})
		return err
	}
	fromFunc := mpreg.WithTokenFunc(func(context.Context) (string, error) { return "right", nil })
	holder := mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Node: true}, "right"))
	withoutClients := mpreg.WithTLS(w.tlsOf(w.ours))
	for name, c := range map[string]struct {
		options []mpreg.ServerOption
		empty   mpreg.ServerOption
	}{
		"WithToken":         {token, mpreg.WithToken("")},
		"WithTokenFunc":     {[]mpreg.ServerOption{fromFunc}, mpreg.WithTokenFunc(nil)},
		"WithAuthenticator": {[]mpreg.ServerOption{token[0], holder}, mpreg.WithAuthenticator(nil)},
		"WithTLS":           {[]mpreg.ServerOption{mutual(func(*tls.Config) {})}, withoutClients},
		"WithTLS and a callback": {[]mpreg.ServerOption{mutual(func(c *tls.Config) {
			c.ClientAuth, c.ClientCAs, c.VerifyConnection = tls.RequireAnyClientCert, nil, onlyOurs
		})}, mutual(func(c *tls.Config) { c.ClientAuth, c.ClientCAs = tls.RequireAnyClientCert, nil })},
	} {
		isTLS := strings.HasPrefix(name, "WithTLS")
		all[name+", intact"] = deployment{options: c.options, ownTLS: isTLS, byToken: !isTLS, serves: true}
		all[name+", empty"] = deployment{options: []mpreg.ServerOption{c.empty}, ownTLS: isTLS}
		all[name+", replaced"] = deployment{options: append(slices.Clip(c.options), c.empty), ownTLS: isTLS, refusal: "replaces"}
	}
	all["WithTLS, no CAs"] = deployment{
		options: []mpreg.ServerOption{mutual(func(c *tls.Config) { c.ClientCAs = nil })}, ownTLS: true, refusal: "set ClientCAs",
	}
	anyCA := mutual(func(c *tls.Config) { c.ClientCAs = c.RootCAs })
	const accessFile = "MPREG_ACCESS=access.toml\n"
	all["WithClientCAs, intact"] = deployment{
		env: accessFile, access: byCertificate, ownTLS: true, serves: true,
		options: []mpreg.ServerOption{anyCA, mpreg.WithClientCAs(w.ours.Trusted().RootCAs)},
	}
	all["certificate entry, intact"] = deployment{env: accessFile + "MPREG_TLS_CLIENT_CA=" + w.ours.File + "\n", access: byCertificate, serves: true}
	all["certificate entry, no CAs"] = deployment{env: accessFile, access: byCertificate}

	// The stranger holds the token of the entry that is in doubt.
	doubtful := fmt.Sprintf("[[caller]]\nname = 'doubtful'\nnode = true\ntoken = 'sha256:%x'\n", sha256.Sum256([]byte("wrong")))
	for how, lines := range map[string]string{"key twice": "call = []\nCall = ['*']\n", "rate nan": "call = ['*']\nrate = nan\n"} {
		all["access entry, "+how] = deployment{env: accessFile, access: byToken + doubtful + lines, options: token, byToken: true, serves: true}
	}
	return all
}

// TestNoStrangerIsServed takes each deployment and each way into a node. All visitors come from another machine, and the
// servers of the application trust a partner's CA too.
func TestNoStrangerIsServed(t *testing.T) {
	testkit.Slow(t)
	w := &world{ours: testkit.NewCA(t), partner: testkit.NewCA(t), t: t}
	for name, d := range deployments(w) {
		for _, mounted := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, mounted %t", name, mounted), func(t *testing.T) {
				served, err := w.visit(t, d, mounted, nil, "")
				if got := fmt.Sprint(err); (err != nil) != (d.refusal != "") || !strings.Contains(got, d.refusal) {
					t.Fatalf("starting the node: got %v, want the refusal %q", err, d.refusal)
				}
				if err != nil {
					return
				}
				for _, token := range []string{"", "wrong", "anonymous"} {
					byPartner, _ := w.visit(t, d, mounted, w.partner, token)
					served = append(served, byPartner...)
				}
				if len(served) > 0 {
					t.Errorf("strangers are served through %v", served)
				}
				if !d.serves {
					return
				}
				token := map[bool]string{true: "right"}[d.byToken]
				if served, _ = w.visit(t, d, mounted, w.ours, token); !slices.Equal(served, waysIn) {
					t.Errorf("a rightful visitor is served through %v, want %v", served, waysIn)
				}
			})
		}
	}
}

// The control for the strangers of TestNoStrangerIsServed: their attempts would succeed.
func TestInsecureNodeServesStrangers(t *testing.T) {
	w := &world{ours: testkit.NewCA(t), partner: testkit.NewCA(t), t: t}
	for _, mounted := range []bool{false, true} {
		t.Run(fmt.Sprint("mounted ", mounted), func(t *testing.T) {
			served, err := w.visit(t, deployment{env: "MPREG_INSECURE=true\n"}, mounted, w.partner, "")
			if err != nil || !slices.Equal(served, waysIn) {
				t.Errorf("got %v and the ways %v, want %v", err, served, waysIn)
			}
		})
	}
}

var waysIn = []string{"HTTP", "dialed node", "dialing node", "gateway", "websocket", "worker"}

// A world has the CA of a cluster, and that of a partner who issues the same names.
type world struct {
	ours, partner *testkit.CA
	t             *testing.T
}

// tlsOf returns the configuration of "ops" with a certificate from ca, or with none if that is nil. It trusts both CAs.
func (w *world) tlsOf(ca *testkit.CA) *tls.Config {
	c := w.ours.Trusted()
	pem, err := os.ReadFile(w.partner.File)
	testkit.Must(w.t, err)
	c.RootCAs.AppendCertsFromPEM(pem)
	if ca != nil {
		pair, err := tls.LoadX509KeyPair(ca.Issue("ops"))
		testkit.Must(w.t, err)
		c.Certificates = []tls.Certificate{pair}
	}
	return c
}

// hostTLS returns the configuration of the application's servers.
func (w *world) hostTLS() *tls.Config {
	c := w.tlsOf(w.ours)
	c.ClientAuth, c.ClientCAs = tls.VerifyClientCertIfGiven, c.RootCAs
	return c
}

// start runs a node as the program of d does. It dials seed.
func (w *world) start(t *testing.T, d deployment, mounted bool, seed string) (*mpreg.Server, error) {
	t.Chdir(t.TempDir())
	env := d.env
	if !d.ownTLS {
		cert, key := w.ours.Issue("ops")
		env = fmt.Sprintf("MPREG_TLS_CERT='%s'\nMPREG_TLS_KEY='%s'\nMPREG_TLS_CA=cas.pem\n%s", cert, key, env)
	}
	ours, _ := os.ReadFile(w.ours.File)
	partner, _ := os.ReadFile(w.partner.File)
	for name, text := range map[string]string{".env": env, "token": "right", "access.toml": d.access, "cas.pem": string(ours) + string(partner)} {
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	var cfg mpreg.Config
	options := append([]mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet), mpreg.WithDialer(dialFar)}, d.options...)
	if d.ignoresEnv {
		options = options[:2]
	} else {
		var err error
		if cfg, err = mpreg.ConfigFromEnv(); err != nil {
			return nil, err
		}
		name, isSet, err := mpreg.LookupEnv("MPREG_ACCESS")
		if isSet && err != nil {
			return nil, err
		}
		if name != "" {
			file, err := access.Open(name)
			if err != nil {
				return nil, err
			}
			options = append(options, file.Options(testkit.Quiet)...)
		}
	}
	cfg.Peers = []string{seed}
	l, url := testkit.Listen(t)
	place := mpreg.WithListener(farListener{l})
	if mounted {
		place = mpreg.WithMount("wss" + url[len("ws"):])
	}
	node, err := mpreg.NewServer(cfg, append(options, place)...)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if mounted {
		host := &httptest.Server{Listener: farListener{l}, TLS: w.hostTLS()}
		host.Config = &http.Server{Handler: node.HTTP(), ErrorLog: log.New(t.Output(), "", 0), ReadHeaderTimeout: testkit.Patience}
		host.StartTLS()
		t.Cleanup(host.Close)
	}
	pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: node}, failure.NewServer())
	nodetest.Run(t, node)
	return node, nil
}

// visit starts the node of d, and returns the ways through which it serves a visitor with a certificate from ca, if any, and
// the token.
func (w *world) visit(t *testing.T, d deployment, mounted bool, ca *testkit.CA, token string) (served []string, err error) {
	ways := map[string]bool{}
	t.Run(fmt.Sprintf("certificate %t, token %q", ca != nil, token), func(t *testing.T) {
		t.Chdir(t.TempDir())
		// The visitor's nodes accept the node, and need some certificate to listen.
		visitor := []mpreg.ServerOption{mpreg.WithTLS(w.tlsOf(cmp.Or(ca, w.partner)))}
		if token != "" {
			anyone := func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
				return mpreg.Identity{Node: true}, nil
			}
			visitor = append(visitor, mpreg.WithToken(token), mpreg.WithAuthenticator(anyone))
		}
		seed := nodetest.Serve(t, mpreg.Config{}, visitor...)
		var node *mpreg.Server
		if node, err = w.start(t, d, mounted, seed.URL()); err != nil {
			return
		}
		t.Chdir(t.TempDir()) // the .env of the node is not the visitor's
		ways["dialed node"] = joins(t, node, seed)
		ways["dialing node"] = joins(t, nodetest.Serve(t, mpreg.Config{Peers: []string{node.URL()}, Unreachable: true}, visitor...), node)

		c := w.tlsOf(ca)
		_, callErr := nodetest.Connect(t, node.URL(), mpreg.WithTLS(c), mpreg.WithToken(token)).Call(patient(t), "echo", 1)
		ways["websocket"] = callErr == nil
		ways["HTTP"] = posts(t, "https"+node.URL()[len("wss"):]+"/call/echos", c, token)
		ways["worker"] = registers(t, node.URL(), c, token)

		l, _ := testkit.Listen(t)
		gateway := grpc.NewServer(grpc.Creds(credentials.NewTLS(w.hostTLS())), mpreggrpc.Gateway(node), grpc.WaitForHandlers(true))
		go gateway.Serve(farListener{l})
		t.Cleanup(gateway.Stop)
		ctx := patient(t)
		if token != "" {
			ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
		}
		_, callErr = pb.NewTestServiceClient(dial(t, l.Addr().String(), credentials.NewTLS(c))).EmptyCall(ctx, &pb.Empty{})
		ways["gateway"] = callErr == nil
	})
	maps.DeleteFunc(ways, func(_ string, served bool) bool { return !served })
	return slices.Sorted(maps.Keys(ways)), err
}

// joins waits until the first dial of a node's only seed has ended, and reports whether the two have joined.
func joins(t *testing.T, dialer, seed *mpreg.Server) (joined bool) {
	testkit.Eventually(t, "the dial has ended", func() bool {
		joined = slices.ContainsFunc(dialer.Members(), func(m mpreg.Member) bool { return m.ID == seed.ID() })
		seeds := dialer.Status().Seeds
		return joined || len(seeds) > 0 && seeds[0].Error != ""
	})
	return joined
}

func posts(t *testing.T, url string, c *tls.Config, token string) bool {
	r, err := http.NewRequestWithContext(patient(t), http.MethodPost, url, http.NoBody)
	testkit.Must(t, err)
	maps.Copy(r.Header, config.AuthHeader(token))
	response, err := (&http.Transport{TLSClientConfig: c, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// registers reports whether a worker may provide a function.
func registers(t *testing.T, url string, c *tls.Config, token string) bool {
	conn, response, err := (&websocket.Dialer{TLSClientConfig: c}).DialContext(patient(t), url, config.AuthHeader(token))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	defer conn.Close()
	const hello = `{"role":"server","u":"1","server":{"what":"HELLO","offers":[{"fun":"accounts.Login"}]}}`
	testkit.Must(t, conn.WriteMessage(websocket.TextMessage, []byte(hello)))
	_, answer, _ := conn.ReadMessage()
	return strings.Contains(string(answer), `"ADDED"`)
}

// A farConn is a loopback connection whose peer seems to be on another machine.
type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(198, 51, 100, 4), Port: 50000} }

type farListener struct{ net.Listener }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

func dialFar(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return farConn{c}, nil
}
