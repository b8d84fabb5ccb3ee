package mpreg_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestReadyReportsCause: Ready says why the node will not serve.
func TestReadyReportsCause(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	defer func() { _ = taken.Close() }()
	s := nodetest.NewServer(t, mpreg.Config{Port: taken.Addr().(*net.TCPAddr).Port})
	served := make(chan error, 1)
	go func() { served <- s.Serve(t.Context()) }()
	if err := s.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "cannot listen on "+taken.Addr().String()) {
		t.Errorf("Ready: %v", err)
	}
	if err := <-served; err == nil {
		t.Error("Serve: no error")
	}
}

// TestServerOptionsRejected: options that could never work are refused at once.
func TestServerOptionsRejected(t *testing.T) {
	for says, opts := range map[string][]mpreg.ServerOption{
		"certificate": {mpreg.WithTLS(&tls.Config{MinVersion: tls.VersionTLS13})},
		`invalid node URL "/mpreg": expected ws://host:port`: {mpreg.WithMount("/mpreg")},
		`invalid node URL "": expected ws://host:port`:       {mpreg.WithMount("")},
		"mutually exclusive":                                 {mpreg.WithMount("ws://a/b"), mpreg.WithListener(testkit.NewNetwork("node")["node"])},
	} {
		if _, err := mpreg.NewServer(mpreg.Config{}, opts...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("want %q, got %v", says, err)
		}
	}
	for _, origin := range []string{"https://a.test/", "https://a.test/path", "a.test"} {
		if _, err := mpreg.NewServer(mpreg.Config{AllowedOrigins: []string{origin}}); err == nil {
			t.Errorf("%q is no origin that a browser sends", origin)
		}
	}
}

// TestReadyAfterStop: a node that has stopped is not ready.
func TestReadyAfterStop(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{})
	testkit.Must(t, nodetest.Run(t, s)())
	for range 50 {
		if err := s.Ready(t.Context()); err == nil {
			t.Fatal("ready")
		}
	}
}

// TestDefaultBeforeServe: the default server can be asked before it serves.
func TestDefaultBeforeServe(t *testing.T) {
	if _, err := mpreg.Default().Client().Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("got %v, want unavailable", err)
	}
	if members, name := mpreg.Default().Members(), mpreg.Default().Name(); members != nil || name != "" {
		t.Errorf("got %v, %q", members, name)
	}
}

// TestMounted: a node can be a path of an application's HTTP server.
func TestMounted(t *testing.T) {
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount("ws://example.test/mpreg"))
	mux := http.NewServeMux()
	mux.Handle("/mpreg", s)
	mux.HandleFunc("/health", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "fine") })
	web := httptest.NewServer(mux)
	defer web.Close()
	url := "ws" + strings.TrimPrefix(web.URL, "http") + "/mpreg"

	early := nodetest.Connect(t, url)
	if _, err := early.Call(t.Context(), "echo", 1); !errors.Is(err, mpreg.Unavailable) || !strings.Contains(err.Error(), "503") {
		t.Errorf("before Serve: %v", err)
	}
	stop := nodetest.Run(t, s)
	if s.URL() != "ws://example.test/mpreg" {
		t.Errorf("URL: %s", s.URL())
	}
	if got, err := mpreg.Call[int](t.Context(), nodetest.Connect(t, url), "echo", 7); err != nil || got != 7 {
		t.Errorf("got %v, %v; want 7", got, err)
	}
	for path, want := range map[string]int{"/mpreg": http.StatusUpgradeRequired, "/health": http.StatusOK} {
		response, err := http.Get(web.URL + path)
		testkit.Must(t, err)
		_ = response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s: got %s, want StatusCode %v", path, response.Status, want)
		}
	}
	web2 := httptest.NewUnstartedServer(mux)
	web2.EnableHTTP2 = true
	web2.StartTLS()
	defer web2.Close()
	response, err := web2.Client().Get(web2.URL + "/mpreg")
	testkit.Must(t, err)
	_ = response.Body.Close()
	if response.ProtoMajor != 2 || response.StatusCode != http.StatusBadRequest || response.Header.Get("Upgrade") != "" {
		t.Errorf("over HTTP/2: %s %s, %v", response.Proto, response.Status, response.Header)
	}
	testkit.Must(t, stop())
}

// TestMountedWithCA: a node that is mounted needs no certificate, but may dial peers that have one.
func TestMountedWithCA(t *testing.T) {
	cert, trusts := certificate(t)
	peer := nodetest.Serve(t, mpreg.Config{}, mpreg.WithTLS(&tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: trusts}))
	s := nodetest.NewServer(t, mpreg.Config{Peers: []string{peer.URL()}}, mpreg.WithMount("ws://example.test/mpreg"), mpreg.WithTLS(&tls.Config{RootCAs: trusts}))
	nodetest.Run(t, s)
	nodetest.Acquainted(t, peer, s)
}
