package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func post(url string) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	response, err := (&http.Client{Transport: transport}).Post(url, "text/plain", nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// TestHostStopsWithoutLoss stops a service while one of its HTTP requests is between two calls, and a client's call is running.
func TestHostStopsWithoutLoss(t *testing.T) {
	listener, address := testkit.Listen(t)
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount(address+"/rpc"))
	begun, closing, finish := make(chan struct{}), make(chan struct{}), make(chan struct{})
	s.MustRegister("slow", func() {
		begun <- struct{}{}
		<-finish
	})
	mux := http.NewServeMux()
	mux.Handle("/rpc", s.HTTP())
	mux.HandleFunc("/order", func(w http.ResponseWriter, r *http.Request) {
		begun <- struct{}{}
		<-closing
		_, err := s.Client().Call(r.Context(), "echo", 1)
		fmt.Fprint(w, err)
	})
	web := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	web.RegisterOnShutdown(func() { close(closing) })
	go func() { _ = web.Serve(listener) }()
	s.BeforeDrain(web.Shutdown)
	stop := nodetest.Run(t, s)

	client := nodetest.Connect(t, s.URL())
	call := testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "slow") })
	order := testkit.Later(func() (string, error) { return post("http://" + listener.Addr().String() + "/order") })
	<-begun
	<-begun
	stopped := testkit.Later(func() (any, error) { return nil, stop() })
	if got := <-order; got.Err != nil || got.Value != "<nil>" {
		t.Errorf("the HTTP request: %v", got)
	}
	testkit.Eventually(t, "the drain", func() bool { return s.Ready(t.Context()) != nil })
	close(finish)
	testkit.Must(t, errors.Join((<-call).Err, (<-stopped).Err))
}

func TestDrainOverHostsHTTP(t *testing.T) {
	listener, address := testkit.Listen(t)
	anyone := func(context.Context, *mpreg.Invocation) error { return nil }
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount(address), mpreg.WithDrainAuthorizer(anyone))
	web := &http.Server{Handler: s.HTTP(), ReadHeaderTimeout: time.Minute}
	go func() { _ = web.Serve(listener) }()
	s.BeforeDrain(web.Shutdown)
	stop := nodetest.Run(t, s)

	response, err := http.Post("http://"+listener.Addr().String()+"/call/mpreg.drain", "application/json", strings.NewReader(`["`+s.ID()+`"]`))
	testkit.Must(t, err)
	defer response.Body.Close()
	if err := stop(); err != nil || response.StatusCode >= http.StatusBadRequest {
		t.Errorf("got %s, and Serve returned %v", response.Status, err)
	}
}

func TestBeforeDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 2, registerWhere())
		s := c.Node(1).Server()
		var steps []string
		failure := errors.New("disk full")
		s.BeforeDrain(func(ctx context.Context) error {
			probe := httptest.NewRecorder()
			s.ServeReady(probe, nil)
			_, err := c.Node(0).Server().Client().With(mpreg.OnNode(s.Name())).Call(ctx, "where")
			steps = append(steps, fmt.Sprint(probe.Code, err))
			return failure
		})
		s.BeforeDrain(func(context.Context) error {
			steps = append(steps, "second")
			return nil
		})
		if err := c.Node(1).Stop(); !errors.Is(err, failure) || !slices.Equal(steps, []string{"503 <nil>", "second"}) {
			t.Errorf("Serve returned %v after %q", err, steps)
		}
	})
}

func TestStuckBeforeDrainCostsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 1, func(_ int, s *mpreg.Server) error { return s.Register("sleep", testkit.Pass) })
		s := c.Node(0).Server()
		failure := errors.New("disk full")
		s.BeforeDrain(func(context.Context) error { return failure })
		s.BeforeDrain(func(context.Context) error {
			<-t.Context().Done()
			return nil
		})
		call := testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(t.Context(), "sleep", 50*time.Second) })
		synctest.Wait()
		if err := c.Node(0).Stop(); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, failure) {
			t.Errorf("Serve returned %v", err)
		}
		testkit.Must(t, (<-call).Err)
	})
}

func TestAcceptedHandlerFinishesItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newEmbeddedCluster(t, 2, registerWhere())
		s := c.Node(1).Server()
		s.Handle("POST /transfer", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			sender, err := s.ClientFor(r)
			testkit.Must(t, err)
			testkit.Pass(10 * time.Second)
			_, remote := sender.With(mpreg.OnNode(c.Node(0).Name())).Call(context.Background(), "where")
			_, own := s.Client().Call(r.Context(), "where")
			fmt.Fprint(w, errors.Is(remote, mpreg.Unavailable), errors.Join(remote, own) == nil)
		}))
		s.HandlePublic("GET /events", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		request := func(method, path string) <-chan testkit.Outcome[string] {
			defer synctest.Wait()
			return testkit.Later(func() (string, error) {
				w := httptest.NewRecorder()
				s.HTTP().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "http://127.0.0.1"+path, nil))
				return w.Body.String(), nil
			})
		}
		accepted := request("POST", "/transfer")
		request("GET", "/events") // never ends, which is no failure
		stopped := testkit.Later(func() (any, error) { return nil, c.Node(1).Stop() })
		testkit.Pass(time.Second)
		late := request("POST", "/transfer")
		if first, second := (<-accepted).Value, (<-late).Value; first != "false true" || second != "true false" {
			t.Errorf("unavailable, succeeded: %s for the accepted request, and %s for the late one", first, second)
		}
		testkit.Must(t, (<-stopped).Err)
	})
}

func TestMountedNodeAdvertisesDialableURLs(t *testing.T) {
	for _, host := range []string{":8080", "0.0.0.0:8080", "[::]:8080"} {
		var log testkit.Journal
		s := nodetest.Serve(t, mpreg.Config{Insecure: true}, mpreg.WithMount("ws://"+host+"/rpc"), mpreg.WithLogger(log.Logger()))
		for _, text := range append(s.Members()[0].URLs, s.URL()) {
			u, err := url.Parse(text)
			testkit.Must(t, err)
			if at, err := netip.ParseAddrPort(u.Host); err != nil || at.Addr().IsUnspecified() || at.Port() != 8080 || u.Path != "/rpc" {
				t.Errorf("a node that is mounted at %s advertises %s", host, text)
			}
		}
		log.Await(t, "node is exposed to the network")

		s = nodetest.Serve(t, mpreg.Config{}, mpreg.WithMount("ws://"+host+"/rpc"), mpreg.WithLogger(log.Logger()))
		if got := s.Members()[0].URLs; len(got) != 1 || got[0] != "ws://127.0.0.1:8080/rpc" {
			t.Errorf("a node that serves only its own machine advertises %q", got)
		}
		log.Await(t, "so it rejects other machines")
	}
	var log testkit.Journal
	nodetest.Serve(t, mpreg.Config{}, mpreg.WithMount("ws://127.0.0.1:0/rpc"), mpreg.WithLogger(log.Logger()))
	log.Await(t, "WithMount: suspicious URL")
}

func TestOwnClientWaitsForServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount("ws://127.0.0.1:1"))
		patient := s.Client().With(mpreg.WaitForRoute())
		_, err := s.Client().Call(t.Context(), "echo", 1)
		testkit.WantError(t, "without WaitForRoute", err, mpreg.Unavailable, mpreg.ExecutedNo)
		_, err = patient.With(mpreg.Timeout(time.Second)).Call(t.Context(), "echo", 1)
		testkit.WantError(t, "with a short timeout", err, mpreg.DeadlineExceeded, mpreg.ExecutedNo)
		call := testkit.Later(func() (mpreg.Value, error) { return patient.Call(t.Context(), "echo", 1) })
		testkit.Pass(time.Minute)
		stop := nodetest.Run(t, s)
		testkit.Must(t, errors.Join((<-call).Err, stop()))
		_, err = patient.Call(t.Context(), "echo", 1)
		testkit.WantError(t, "after Serve", err, mpreg.Unavailable, mpreg.ExecutedNo)
	})
}

func TestClientFromEnv(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File},
		mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "me"}, "secret")))
	t.Chdir(t.TempDir())
	testkit.Must(t, os.WriteFile("token", []byte("secret\n"), 0o600))
	settings := strings.Join([]string{
		"MPREG_URL=" + s.URL(), "MPREG_TOKEN_FILE=token",
		"MPREG_CA=" + filepath.ToSlash(ca.File), "MPREG_TLS_CERT=" + filepath.ToSlash(cert), "MPREG_TLS_KEY=" + filepath.ToSlash(key),
	}, "\n")
	testkit.Must(t, os.WriteFile(".env", []byte(settings), 0o600))
	call := func(opts ...mpreg.ClientOption) error {
		client, err := mpreg.ClientFromEnv(append(opts, mpreg.WithLogger(testkit.Quiet))...)
		if err != nil {
			return err
		}
		defer client.Close()
		_, err = client.Call(t.Context(), "echo", 1)
		return err
	}
	testkit.Must(t, call())
	if err := call(mpreg.WithToken("wrong")); !errors.Is(err, mpreg.Unauthenticated) {
		t.Errorf("an option does not override the token file: %v", err)
	}
	t.Setenv("MPREG_TOKEN", "wrong")
	if err := call(); !errors.Is(err, mpreg.Unauthenticated) {
		t.Errorf("MPREG_TOKEN does not override the token file: %v", err)
	}
	t.Setenv("MPREG_URL", "localhost:1")
	if _, err := mpreg.ClientFromEnv(); err == nil || !strings.Contains(err.Error(), "MPREG_URL") {
		t.Errorf("an invalid URL: %v", err)
	}
}

func TestMissingMountPathIsExplained(t *testing.T) {
	host := httptest.NewServer(http.NotFoundHandler())
	defer host.Close()
	client := mpreg.NewClient("ws://" + host.Listener.Addr().String())
	defer client.Close()
	if _, err := client.Call(t.Context(), "echo", 1); err == nil || !strings.Contains(err.Error(), "add its path to the URL") {
		t.Errorf("got %v, want a hint at the mount path", err)
	}
}

func TestDifferentMountPathIsExplained(t *testing.T) {
	s, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithMount("ws://127.0.0.1:8080/mpreg"), mpreg.WithLogger(testkit.Quiet))
	testkit.Must(t, err)
	for path, want := range map[string]bool{"/rpc/readyz": true, "/mpreg/other": false} {
		w := httptest.NewRecorder()
		s.HTTP().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
		if strings.Contains(w.Body.String(), "WithMount") != want {
			t.Errorf("%s: got %q, want a hint: %v", path, w.Body, want)
		}
	}
}
