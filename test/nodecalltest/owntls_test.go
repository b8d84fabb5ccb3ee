package nodecalltest_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// A setup is a way for a node to have its own TLS.
type setup struct {
	mounted    bool
	files      bool               // the node has Config.TLSClientCA, and not WithClientCAs
	clientAuth tls.ClientAuthType // of the server that accepts the node's connections
}

var setups = map[string]setup{
	"WithTLS, required":          {clientAuth: tls.RequireAndVerifyClientCert},
	"WithTLS, unverified":        {clientAuth: tls.RequireAnyClientCert},
	"WithTLS, optional":          {clientAuth: tls.VerifyClientCertIfGiven},
	"mounted, required":          {mounted: true, clientAuth: tls.RequireAndVerifyClientCert},
	"mounted, optional":          {mounted: true, clientAuth: tls.RequestClientCert},
	"mounted, with a CA file":    {mounted: true, files: true, clientAuth: tls.RequestClientCert},
	"mounted, and host verifies": {mounted: true, files: true, clientAuth: tls.VerifyClientCertIfGiven},
}

func (s setup) requiresCertificates() bool {
	return s.files || s.clientAuth == tls.RequireAndVerifyClientCert || s.clientAuth == tls.RequireAnyClientCert
}

// A site has nodes on loopback. Its servers trust two CAs, of which only one belongs to the cluster.
type site struct {
	t           *testing.T
	ca, foreign *testkit.CA
	rules       string
	log         testkit.Journal
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, ca: testkit.NewCA(t), foreign: testkit.NewCA(t), rules: filepath.Join(t.TempDir(), "access.toml")}
	const browser = "[[caller]]\nname = 'browser'\ncall = ['*']\n" +
		"token = 'sha256:2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b'\n" // of "secret"
	testkit.Must(t, os.WriteFile(s.rules, []byte(enforced+browser), 0o600))
	return s
}

// tlsOf returns a configuration that trusts both CAs, with a certificate that ca has issued to holder.
func (s *site) tlsOf(ca *testkit.CA, holder string) *tls.Config {
	config := s.ca.Trusted()
	foreign, err := os.ReadFile(s.foreign.File)
	testkit.Must(s.t, err)
	config.RootCAs.AppendCertsFromPEM(foreign)
	config.ClientCAs = config.RootCAs
	if ca != nil {
		names := x509.Certificate{Subject: pkix.Name{CommonName: holder}, IPAddresses: []net.IP{{127, 0, 0, 1}}}
		config.Certificates = []tls.Certificate{ca.Sign(names)}
	}
	return config
}

// start runs a node of service. opts are added to those that its setup needs in any case.
func (s *site) start(service string, how setup, cfg mpreg.Config, opts ...mpreg.ServerOption) *mpreg.Server {
	s.t.Helper()
	file, err := access.Open(s.rules)
	testkit.Must(s.t, err)
	opts = append(append(opts, file.Options(testkit.Quiet)...), mpreg.WithLogger(s.log.Logger()))
	config := s.tlsOf(s.ca, service)
	config.ClientAuth = how.clientAuth
	if how.files {
		cfg.TLSCert, cfg.TLSKey = s.ca.Issue(service)
		cfg.TLSCA, cfg.TLSClientCA = s.ca.File, s.ca.File
	} else {
		opts = append(opts, mpreg.WithTLS(config))
	}
	listener, _ := testkit.Listen(s.t)
	place := mpreg.WithListener(listener)
	if how.mounted {
		place = mpreg.WithMount("wss://" + listener.Addr().String() + "/rpc")
	}
	cfg.Name = service
	node := nodetest.NewServer(s.t, cfg, append(opts, place)...)
	if service == "billing" {
		node.MustRegister("charge", func(ctx context.Context, _ string) string { return mpreg.InfoFromContext(ctx).Sender })
		node.MustRegister("quote", func() string { return "q" })
	}
	if how.mounted {
		mux := http.NewServeMux()
		mux.Handle("/rpc", node.HTTP())
		mux.Handle("/rpc/", node.HTTP())
		mux.Handle("/buy", buyHandler(node))
		host := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}
		go host.Serve(tls.NewListener(listener, config))
		s.t.Cleanup(func() { host.Close() })
	}
	nodetest.Run(s.t, node)
	return node
}

// join is start for a node that trusts the cluster's CA.
func (s *site) join(service string, how setup, cfg mpreg.Config) *mpreg.Server {
	s.t.Helper()
	if how.files {
		return s.start(service, how, cfg)
	}
	return s.start(service, how, cfg, mpreg.WithClientCAs(s.ca.Trusted().RootCAs))
}

// post makes an HTTP request, and returns the status and body.
func (s *site) post(url string, config *tls.Config) string {
	s.t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, strings.Replace(url, "wss:", "https:", 1), strings.NewReader(`[""]`))
	testkit.Must(s.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	testkit.Must(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	testkit.Must(s.t, err)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

func TestNodesWithOwnTLSEnforceLimits(t *testing.T) {
	for name, how := range setups {
		for _, providerDials := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", provider dials: ", providerDials), func(t *testing.T) {
				s := newSite(t)
				var shop, limited, provider *mpreg.Server
				if providerDials {
					shop = s.join("storefront", how, mpreg.Config{StrictSecurity: true})
					limited = s.join("reports", how, mpreg.Config{StrictSecurity: true})
					provider = s.join("billing", how, mpreg.Config{Peers: []string{shop.URL(), limited.URL()}, Unreachable: true})
				} else {
					provider = s.join("billing", how, mpreg.Config{StrictSecurity: true})
					shop = s.join("storefront", how, mpreg.Config{Peers: []string{provider.URL()}, Unreachable: true})
					limited = s.join("reports", how, mpreg.Config{Peers: []string{provider.URL()}, Unreachable: true})
				}
				testkit.Eventually(t, "the provider knows both services", func() bool {
					return fmt.Sprint(provider.Status().NodeEntries) == "map[reports:[reports] storefront:[storefront]]"
				})
				patient := []mpreg.CallOption{mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)}
				if sender, err := mpreg.Call[string](t.Context(), shop.Client().With(patient...), "charge", ""); err != nil || sender != "storefront" {
					t.Errorf("storefront charges: got the sender %q and %v", sender, err)
				}
				_, err := limited.Client().With(patient...).Call(t.Context(), "quote")
				testkit.Must(t, err)
				_, err = limited.Client().Call(t.Context(), "charge", "")
				testkit.WantError(t, "reports charges", err, mpreg.PermissionDenied, mpreg.ExecutedNo)

				graph := mpreg.NewRequest()
				graph.Add("charge", graph.Add("quote"))
				_, err = shop.Client().Do(t.Context(), graph)
				testkit.Must(t, err)
				if _, err = limited.Client().Do(t.Context(), graph); !errors.Is(err, mpreg.PermissionDenied) {
					t.Errorf("reports charges in a call graph: got %v, want permission_denied", err)
				}
			})
		}
	}
}

func TestOnlyTheClustersCAIdentifies(t *testing.T) {
	for name, how := range setups {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			provider := s.join("billing", how, mpreg.Config{})
			call := func(opts ...mpreg.ClientOption) error {
				_, err := nodetest.Connect(t, provider.URL(), opts...).Call(t.Context(), "quote")
				return err
			}
			own, foreign := s.tlsOf(s.ca, "ops"), s.tlsOf(s.foreign, "ops")
			testkit.Must(t, call(mpreg.WithTLS(own)))
			if err := call(mpreg.WithTLS(foreign)); !errors.Is(err, mpreg.Unauthenticated) || !strings.Contains(err.Error(), " CA ") {
				t.Errorf("a certificate from the other CA: got %v, want a rejection that names the cause", err)
			}
			if err := call(mpreg.WithTLS(s.tlsOf(nil, "")), mpreg.WithToken("secret")); (err != nil) != how.requiresCertificates() {
				t.Errorf("a token alone: got %v, want an error: %t", err, how.requiresCertificates())
			}
			urls := []string{provider.URL() + "/call/charge"}
			if how.mounted {
				urls = append(urls, strings.Replace(provider.URL(), "/rpc", "/buy", 1))
			}
			for _, url := range urls {
				if a, b := s.post(url, own), s.post(url, foreign); !strings.HasPrefix(a, "200") || !strings.HasPrefix(b, "401") {
					t.Errorf("%s: got %q for the cluster's CA and %q for the other, want 200 and 401", url, a, b)
				}
			}
		})
	}
}

func TestDialedNodeNeedsTheClustersCA(t *testing.T) {
	for _, name := range []string{"WithTLS, required", "mounted, optional"} {
		s := newSite(t)
		foreign := s.tlsOf(s.foreign, "storefront")
		foreign.ClientCAs = nil
		impostor := nodetest.Serve(t, mpreg.Config{}, mpreg.WithTLS(foreign), mpreg.WithToken("secret"), mpreg.WithLogger(testkit.Quiet))
		provider := s.start("billing", setups[name], mpreg.Config{Peers: []string{impostor.URL()}},
			mpreg.WithClientCAs(s.ca.Trusted().RootCAs), mpreg.WithToken("secret"))
		s.log.Await(t, "credentials of a dialed node rejected")
		if linked := provider.Status().Linked; len(linked) > 0 {
			t.Errorf("%s: connected to %q, want no node", name, linked)
		}
	}
}

func TestCertificateAloneNeedsTheOption(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		s := newSite(t)
		provider := s.start("billing", setup{mounted: mounted, clientAuth: tls.VerifyClientCertIfGiven}, mpreg.Config{})
		_, err := nodetest.Connect(t, provider.URL(), mpreg.WithTLS(s.tlsOf(s.ca, "ops"))).Call(t.Context(), "quote")
		if !errors.Is(err, mpreg.Unauthenticated) || !strings.Contains(err.Error(), "WithClientCAs") {
			t.Errorf("mounted %t: got %v, want a rejection that names the option", mounted, err)
		}
	}
}

func TestClientCAsWithoutEffect(t *testing.T) {
	s := newSite(t)
	requesting := s.tlsOf(s.ca, "billing")
	requesting.ClientAuth = tls.RequestClientCert
	cert, key := s.ca.Issue("billing")
	files, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: cert, Key: key, ClientCA: s.foreign.File})
	testkit.Must(t, err)
	for want, opt := range map[string]mpreg.ServerOption{
		"both by WithClientCAs and by a file": files,
		"nothing checks the certificates":     mpreg.WithTLS(requesting),
	} {
		_, err := mpreg.NewServer(mpreg.Config{StrictSecurity: true}, opt, mpreg.WithClientCAs(s.ca.Trusted().RootCAs))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestRejectedCertificateIsNamed(t *testing.T) {
	const names = "no entry of the access file matches the certificate CN=stranger"
	s := newSite(t)
	provider := s.join("billing", setups["WithTLS, required"], mpreg.Config{})
	stranger := s.tlsOf(s.ca, "stranger")

	_, err := nodetest.Connect(t, provider.URL(), mpreg.WithTLS(stranger), mpreg.WithToken("secret")).Call(t.Context(), "quote")
	testkit.Must(t, err)
	_, err = nodetest.Connect(t, provider.URL(), mpreg.WithTLS(stranger)).Call(t.Context(), "quote")
	for transport, got := range map[string]string{"binary": fmt.Sprint(err), "HTTP": s.post(provider.URL()+"/call/charge", stranger)} {
		if !strings.Contains(got, names) || strings.Contains(got, s.rules) {
			t.Errorf("%s: got %q, want %q without the file's name", transport, got, names)
		}
	}
	s.log.Await(t, "err="+s.rules+": "+names)
}

func TestTokenFileDoesNotBlameTheCertificate(t *testing.T) {
	s := newSite(t)
	cfg := mpreg.Config{TLSClientCA: s.ca.File, TokenFile: filepath.Join(t.TempDir(), "token")}
	cfg.TLSCert, cfg.TLSKey = s.ca.Issue("node")
	testkit.Must(t, os.WriteFile(cfg.TokenFile, []byte("secret"), 0o600))
	node := nodetest.Serve(t, cfg, mpreg.WithLogger(testkit.Quiet))
	_, err := nodetest.Connect(t, node.URL(), mpreg.WithTLS(s.tlsOf(s.ca, "ops"))).Call(t.Context(), "echo", 1)
	if text := fmt.Sprint(err); !strings.Contains(text, "no token was presented") || strings.Contains(text, "certificate") {
		t.Errorf("got %v, want an error that only asks for the token", err)
	}
}
