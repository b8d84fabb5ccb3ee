package mpreg_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const (
	cannotJoin    = "node cannot join its cluster: "
	tokenRejected = cannotJoin + "a peer rejects this node's token or client certificate"
)

// readiness returns the reason for which /readyz fails, or "" if it succeeds.
func readiness(t *testing.T, s *mpreg.Server) string {
	t.Helper()
	r := get(t, s.HTTP(), "/readyz")
	if r.StatusCode == http.StatusOK {
		return ""
	}
	body, _ := io.ReadAll(r.Body)
	return strings.TrimSpace(string(body))
}

// wantReadiness checks /readyz and the status. An empty reason means ready.
func wantReadiness(t *testing.T, s *mpreg.Server, reason string) {
	t.Helper()
	if got, ready := readiness(t, s), s.Status().Ready; got != reason || ready != (reason == "") {
		t.Errorf("node %s: /readyz gives the reason %q and Status.Ready is %v, want the reason %q", s.Name(), got, ready, reason)
	}
}

// TestRejectedNodeIsNotReady also checks that the node recovers once its peer accepts it.
func TestRejectedNodeIsNotReady(t *testing.T) {
	for name, tt := range map[string]struct {
		token, cluster, reason string
	}{
		"wrong token":   {"wrong", "", tokenRejected},
		"no token":      {"", "", tokenRejected},
		"not a node":    {"client", "", cannotJoin + "a peer does not allow this node's identity to join as a node"},
		"wrong cluster": {"node", "other", cannotJoin + "a peer has a different cluster ID"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := testkit.NewNetwork("a", "b")
				var fixed atomic.Bool
				seed := nodeOn(t, network, "a", mpreg.Config{}, mpreg.WithToken(tt.token),
					mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
						if c.Token == "wrong" && !fixed.Load() {
							return mpreg.Identity{}, errors.New("unknown token")
						}
						return mpreg.Identity{Name: c.Token, Node: c.Token == "node" || fixed.Load()}, nil
					}))
				nodetest.Run(t, seed)
				s := nodeOn(t, network, "b", mpreg.Config{ClusterID: tt.cluster, Peers: []string{seed.URL(), "ws://down:1"}},
					mpreg.WithToken(tt.token))
				nodetest.Run(t, s)
				testkit.Pass(time.Minute)
				wantReadiness(t, s, tt.reason)
				wantReadiness(t, seed, "")
				if tt.token != "" && tt.cluster == "" {
					fixed.Store(true)
					testkit.Pass(time.Minute)
					wantReadiness(t, s, "")
				}
			})
		})
	}
}

// dialBuffered returns a dialer whose connections hold a write in each direction. On a bare pipe, a TLS alert
// would wait for a peer that is itself writing.
func dialBuffered(network testkit.Network) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, protocol, addr string) (net.Conn, error) {
		far, err := network.Dial(ctx, protocol, addr)
		if err != nil {
			return nil, err
		}
		near, middle := net.Pipe()
		relay := func(to, from net.Conn) {
			_, _ = io.Copy(to, from)
			_ = to.Close()
			_, _ = io.Copy(io.Discard, from)
		}
		go relay(far, middle)
		go relay(middle, far)
		return near, nil
	}
}

func TestNodeWithRejectedCertificateIsNotReady(t *testing.T) {
	synctest.Test(t, testRejectedCertificate)
}

func testRejectedCertificate(t *testing.T) {
	const host = "127.0.0.1" // the name in the certificates
	ca, other, network := testkit.NewCA(t), testkit.NewCA(t), testkit.NewNetwork(host)
	cert, key := ca.Issue("seed")
	seed := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File}, mpreg.WithListener(network[host]))
	foreign, err := tls.LoadX509KeyPair(other.Issue("node"))
	testkit.Must(t, err)
	for reason, tt := range map[string]struct {
		trusts   *testkit.CA
		presents *tls.Certificate
	}{
		tokenRejected: {ca, new(tls.Certificate)},
		cannotJoin + "a peer rejects this node's client certificate": {ca, &foreign},
		cannotJoin + "this node does not trust a peer's certificate": {other, &foreign},
	} {
		config := tt.trusts.Trusted()
		config.Certificates = []tls.Certificate{foreign}
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return tt.presents, nil }
		s := nodetest.Serve(t, mpreg.Config{Peers: []string{seed.URL()}}, mpreg.WithTLS(config),
			mpreg.WithListener(testkit.NewNetwork("node")["node"]), mpreg.WithDialer(dialBuffered(network)))
		testkit.Pass(10 * time.Second)
		wantReadiness(t, s, reason)
	}
}

func TestNodeWithWrongSchemeIsNotReady(t *testing.T) {
	for url, reason := range map[string]string{
		"ws://127.0.0.1:1":  "a peer uses TLS, but its URL begins with ws://",
		"wss://127.0.0.1:1": "a peer does not use TLS, but its URL begins with wss://",
	} {
		synctest.Test(t, func(t *testing.T) {
			var cfg mpreg.Config
			if strings.HasPrefix(url, "ws:") {
				cfg.TLSCert, cfg.TLSKey = testkit.NewCA(t).Issue("seed")
			}
			network := testkit.NewNetwork("127.0.0.1", "node")
			nodetest.Serve(t, cfg, mpreg.WithListener(network["127.0.0.1"]))
			s := nodetest.Serve(t, mpreg.Config{Peers: []string{url}},
				mpreg.WithListener(network["node"]), mpreg.WithDialer(dialBuffered(network)))
			testkit.Pass(10 * time.Second)
			wantReadiness(t, s, cannotJoin+reason)
		})
	}
}

// TestMisconfiguredNewcomer checks the readiness of a first node whose only peer has another token.
func TestMisconfiguredNewcomer(t *testing.T) {
	run := func(t *testing.T, headStart time.Duration) (first *mpreg.Server, stopNewcomer func() error) {
		network, cfg := testkit.NewNetwork("a", "b"), mpreg.Config{Peers: []string{"ws://a:1", "ws://b:1"}}
		first = nodeOn(t, network, "a", cfg, mpreg.WithToken("right"))
		nodetest.Run(t, first)
		testkit.Pass(headStart)
		newcomer := nodeOn(t, network, "b", cfg, mpreg.WithToken("wrong"))
		stopNewcomer = nodetest.Run(t, newcomer)
		testkit.Pass(time.Minute)
		wantReadiness(t, newcomer, tokenRejected)
		return first, stopNewcomer
	}
	t.Run("after the bootstrap", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			first, _ := run(t, time.Minute)
			wantReadiness(t, first, "")
		})
	})
	t.Run("during the bootstrap", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			first, stopNewcomer := run(t, time.Second)
			wantReadiness(t, first, tokenRejected)
			testkit.Must(t, stopNewcomer())
			testkit.Pass(time.Minute)
			wantReadiness(t, first, "")
		})
	})
}

// TestRejectionAfterSlowLookup checks that a node that finds its peers late does not take them for
// newcomers.
func TestRejectionAfterSlowLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("a", "b")
		nodetest.Run(t, nodeOn(t, network, "a", mpreg.Config{}, mpreg.WithToken("right")))
		s := nodeOn(t, network, "b", mpreg.Config{}, mpreg.WithToken("wrong"),
			mpreg.WithPeers(func(ctx context.Context) ([]string, error) {
				select {
				case <-time.After(10 * time.Second):
				case <-ctx.Done():
				}
				return []string{"ws://a:1"}, nil
			}))
		nodetest.Run(t, s)
		testkit.Pass(time.Minute)
		wantReadiness(t, s, tokenRejected)
	})
}
