package mpreg_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const senderAddr = "192.0.2.7:4711"

// sentBy returns a request as an application's server would pass it to a handler. token may be empty.
func sentBy(ctx context.Context, token string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/app", http.NoBody)
	r.RemoteAddr = senderAddr
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return r
}

func clientFor(t *testing.T, s *mpreg.Server, r *http.Request) *mpreg.Client {
	t.Helper()
	client, err := s.ClientFor(r)
	testkit.Must(t, err)
	return client
}

// namedByToken accepts every token, as the name of its holder.
func namedByToken(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
	return mpreg.Identity{Name: c.Token, Claims: map[string]string{"team": "blue"}, Node: c.Token == "node"}, nil
}

// serveMounted runs a node that has no socket, so it also works in a synctest bubble. Its function "wait" reports
// its context and blocks, and "caller" returns the name of its caller.
func serveMounted(t *testing.T, cfg mpreg.Config, opts ...mpreg.ServerOption) (_ *mpreg.Server, waiting <-chan context.Context) {
	t.Helper()
	s := nodetest.Serve(t, cfg, append(opts, mpreg.WithMount("ws://localhost/rpc"))...)
	contexts := make(chan context.Context, 1)
	s.MustRegister("wait", func(ctx context.Context) error {
		contexts <- ctx
		<-ctx.Done()
		return ctx.Err()
	})
	s.MustRegister("caller", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name })
	return s, contexts
}

// startWaiting calls "wait" with a context that never ends.
func startWaiting(client *mpreg.Client) <-chan testkit.Outcome[mpreg.Value] {
	return testkit.Later(func() (mpreg.Value, error) { return client.Call(context.Background(), "wait") })
}

func TestClientForRejects(t *testing.T) {
	open, _ := serveMounted(t, mpreg.Config{})
	secured, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "ann"}, "right")))
	broken, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
		panic("out of order")
	}))
	for name, tt := range map[string]struct {
		server              *mpreg.Server
		token, origin, host string
		want                mpreg.Code
	}{
		"no token":           {server: secured, want: mpreg.Unauthenticated},
		"wrong token":        {server: secured, token: "wrong", want: mpreg.Unauthenticated},
		"other site":         {server: secured, token: "right", origin: "https://other.example", want: mpreg.PermissionDenied},
		"other site, open":   {server: open, origin: "https://other.example", want: mpreg.PermissionDenied},
		"rebound host":       {server: open, host: "rebound.example", want: mpreg.PermissionDenied},
		"authenticator down": {server: broken, token: "right", want: mpreg.Internal},
	} {
		t.Run(name, func(t *testing.T) {
			r := sentBy(t.Context(), tt.token)
			r.Header.Set("Origin", tt.origin)
			if tt.host != "" {
				r.Host = tt.host
			}
			client, err := tt.server.ClientFor(r)
			testkit.WantError(t, "call", err, tt.want, mpreg.ExecutedNo)
			if client != nil {
				t.Error("got a client too")
			}
		})
	}
}

func TestClientForCertificate(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	chainOf := func(ca *testkit.CA) []*x509.Certificate {
		return []*x509.Certificate{ca.Sign(x509.Certificate{DNSNames: []string{"ann"}}).Leaf}
	}
	chain, foreign := chainOf(ca), chainOf(testkit.NewCA(t))
	for name, cfg := range map[string]mpreg.Config{
		"required by the node": {TLSCert: cert, TLSKey: key, TLSClientCA: ca.File},
		"optional":             {},
	} {
		t.Run(name, func(t *testing.T) {
			var cas mpreg.ServerOption
			if cfg.TLSClientCA == "" {
				cas = mpreg.WithClientCAs(ca.Trusted().RootCAs)
			}
			s := nodetest.Serve(t, cfg, cas, mpreg.WithMount("wss://localhost"), mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
				if c.Token != "" {
					return mpreg.Identity{Name: c.Token}, nil
				}
				return mpreg.Identity{Name: c.TLS.PeerCertificates[0].DNSNames[0]}, nil
			}))
			s.MustRegister("caller", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name })
			r := sentBy(t.Context(), "")
			for _, r.TLS = range []*tls.ConnectionState{nil, {PeerCertificates: foreign, VerifiedChains: [][]*x509.Certificate{foreign}}} {
				_, err := s.ClientFor(r)
				testkit.WantError(t, "call", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
			}
			r.TLS = &tls.ConnectionState{PeerCertificates: chain}
			if name, err := mpreg.Call[string](t.Context(), clientFor(t, s, r), "caller"); name != "ann" {
				t.Errorf("the caller is %q, %v", name, err)
			}
			if _, err := s.ClientFor(sentBy(t.Context(), "bob")); (err != nil) != (cfg.TLSClientCA != "") {
				t.Errorf("with only a token: got %v", err)
			}
		})
	}
}

func TestClientForInfo(t *testing.T) {
	const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	opts := []mpreg.ServerOption{mpreg.WithAuthenticator(namedByToken), mpreg.WithToken("node")}
	entry := nodetest.Serve(t, mpreg.Config{Name: "entry"}, opts...)
	other := nodetest.Serve(t, mpreg.Config{Name: "other", Peers: []string{entry.URL()}}, opts...)
	for _, s := range []*mpreg.Server{entry, other} {
		s.MustRegister("info", func(ctx context.Context) []any {
			info := mpreg.InfoFromContext(ctx)
			parent, state := mpreg.TraceFromContext(ctx)
			return []any{info.Identity.Name, info.Identity.Claims["team"], parent, state, info.Headers["tenant"], info.Peer == senderAddr}
		}, s.Name())
	}
	nodetest.Acquainted(t, entry, other)
	r := sentBy(t.Context(), "ann")
	r.Header.Set("Traceparent", traceparent)
	r.Header.Set("Tracestate", "a=1")
	r.Header.Set("Mpreg-Header-Tenant", "forged")
	client := clientFor(t, entry, r)
	for _, node := range []string{"entry", "other"} {
		got, err := mpreg.Call[[]any](t.Context(), client.With(mpreg.At(node)), "info")
		// As for every caller, the peer of a forwarded call is the node that forwarded it.
		if want := []any{"ann", "blue", traceparent, "a=1", "", node == "entry"}; !slices.Equal(got, want) {
			t.Errorf("on %s: got %v, %v, want %v", node, got, err, want)
		}
	}

	const own = "00-11111111111111111111111111111111-2222222222222222-01"
	got, err := mpreg.Call[[]any](mpreg.ContextWithTrace(t.Context(), own), client, "info")
	if err != nil || got[2] != own {
		t.Errorf("with a trace in the context: got %v, %v", got, err)
	}
}

func TestClientForAfterHandle(t *testing.T) {
	var authentications atomic.Int64
	s, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(func(ctx context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		authentications.Add(1)
		return namedByToken(ctx, c)
	}))
	other, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{}, "another")))
	wantCaller := func(r *http.Request, want string, wantAuthentications int64) {
		t.Helper()
		got, err := mpreg.Call[string](r.Context(), clientFor(t, s, r), "caller")
		if n := authentications.Load(); got != want || n != wantAuthentications {
			t.Errorf("got %q, %v after %d authentications, want %q after %d", got, err, n, want, wantAuthentications)
		}
	}
	s.Handle("POST /app", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wantCaller(r, "ann", 1)
		wantCaller(r.Clone(r.Context()), "ann", 1)

		// The context alone proves nothing: not for other credentials, and not to another node.
		wantCaller(sentBy(r.Context(), "bob"), "bob", 2)
		_, err := s.ClientFor(sentBy(r.Context(), ""))
		testkit.WantError(t, "call", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
		_, err = other.ClientFor(r)
		testkit.WantError(t, "call", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
		r.Header.Set("Authorization", "Bearer eve")
		wantCaller(r, "eve", 3)
		w.WriteHeader(http.StatusNoContent)
	}))
	w := httptest.NewRecorder()
	s.HTTP().ServeHTTP(w, sentBy(t.Context(), "ann"))
	wantStatus(t, http.StatusNoContent, w.Result())
}

func TestClientForEndsWithRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, waiting := serveMounted(t, mpreg.Config{})
		for _, code := range []mpreg.Code{mpreg.Canceled, mpreg.DeadlineExceeded} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			client := clientFor(t, s, sentBy(ctx, ""))
			call := startWaiting(client)
			want, _ := ctx.Deadline()
			if got, _ := (<-waiting).Deadline(); !got.Equal(want) {
				t.Errorf("the function's deadline is %v, want %v", got, want)
			}
			if code == mpreg.Canceled {
				cancel()
			}
			if err := (<-call).Err; !errors.Is(err, code) {
				t.Errorf("got %v, want %v", err, code)
			}
			_, err := client.Call(t.Context(), "caller")
			testkit.WantError(t, "call", err, code, mpreg.ExecutedNo)
			cancel()
		}
	})
}

func TestClientForExpiry(t *testing.T) {
	const valid, drain = time.Minute, 10 * time.Second
	for name, identify := range map[string]func(revoked bool) (mpreg.Identity, error){
		"expired": func(bool) (mpreg.Identity, error) { return mpreg.Identity{Expires: time.Now().Add(valid)}, nil },
		"revoked": func(revoked bool) (mpreg.Identity, error) {
			if revoked {
				return mpreg.Identity{}, errors.New("revoked")
			}
			return mpreg.Identity{Recheck: valid / 4}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				end := time.Now().Add(valid)
				s, waiting := serveMounted(t, mpreg.Config{DrainTimeout: drain},
					mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
						return identify(!time.Now().Before(end))
					}))
				busy := clientFor(t, s, sentBy(t.Context(), "token"))
				idle := clientFor(t, s, sentBy(t.Context(), "token"))
				call := startWaiting(busy)
				running := <-waiting

				testkit.Pass(valid - time.Second)
				_, err := busy.Call(t.Context(), "caller")
				testkit.Must(t, err)

				testkit.Pass(time.Second)
				for _, client := range []*mpreg.Client{busy, idle} {
					_, err := client.Call(t.Context(), "caller")
					testkit.WantError(t, "call", err, mpreg.Unauthenticated, mpreg.ExecutedNo)
				}
				testkit.Must(t, running.Err())

				if err := (<-call).Err; !errors.Is(err, mpreg.Unauthenticated) || time.Since(end) != drain {
					t.Errorf("the running call ended with %v, %v after its credentials", err, time.Since(end))
				}
			})
		})
	}
}

// TestClientForHoldsNothing uses requests whose context never ends.
func TestClientForHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 200
		var authentications atomic.Int64
		s, _ := serveMounted(t, mpreg.Config{}, mpreg.WithAuthenticator(func(context.Context, mpreg.Credentials) (mpreg.Identity, error) {
			authentications.Add(1)
			return mpreg.Identity{Recheck: time.Second}, nil
		}))
		before := runtime.NumGoroutine()
		for range clients {
			_, err := clientFor(t, s, sentBy(context.Background(), "token")).Call(t.Context(), "caller")
			testkit.Must(t, err)
		}
		testkit.Pass(time.Minute)
		if n := authentications.Load(); n != clients {
			t.Errorf("%d idle clients were authenticated %d times", clients, n)
		}
		if more := runtime.NumGoroutine() - before; more > clients/2 {
			t.Errorf("%d idle clients left %d goroutines", clients, more)
		}
	})
}

func TestClientForBeforeServe(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount("ws://localhost/rpc"))
	client := clientFor(t, s, sentBy(t.Context(), ""))
	_, err := client.Call(t.Context(), "echo", 1)
	testkit.WantError(t, "call", err, mpreg.Unavailable, mpreg.ExecutedNo)

	stop := nodetest.Run(t, s)
	testkit.Must(t, client.Ready(t.Context()))
	testkit.Must(t, client.Close()) // has no effect
	_, err = client.Call(t.Context(), "echo", 1)
	testkit.Must(t, err)

	testkit.Must(t, stop())
	_, err = client.Call(t.Context(), "echo", 1)
	testkit.WantError(t, "call", err, mpreg.Unavailable, mpreg.ExecutedNo)
}

func BenchmarkClientFor(b *testing.B) {
	s := nodetest.Serve(b, mpreg.Config{}, mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "ann", Recheck: time.Minute}, "token")))
	r := sentBy(b.Context(), "token")
	b.ReportAllocs()
	for b.Loop() {
		client, err := s.ClientFor(r)
		if err == nil {
			_, err = client.Call(r.Context(), "echo", 1)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
}
