package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestSecretsAreRedacted plants secrets in all places where a node takes them, and looks for them in all
// that it shows.
func TestSecretsAreRedacted(t *testing.T) {
	testkit.Slow(t)
	inDirectory(t, "")
	made(t, "cert")
	key, err := os.ReadFile("node-key.pem")
	if err != nil {
		t.Fatal(err)
	}
	granted := execute(t.Context(), "", "token")
	secrets := map[string]string{
		"the token of the cluster": "planted-cluster-token",
		"the token of a caller":    strings.TrimSpace(granted.out),
		"a token that is refused":  "planted-wrong-token",
		"the key in a peer's URL":  "planted-url-key",
		"the private key":          strings.Split(string(key), "\n")[1],
		"an argument":              "planted-argument",
	}
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("token", secrets["the token of the cluster"]+"\n")
	write("access.toml", "[[caller]]\nname = \"ann\"\ntoken = \""+strings.TrimSpace(granted.err)+"\"\ncall = [\"*\"]\n")
	silent, err := net.Listen("tcp", "127.0.0.1:0") // a peer that never answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	nodeURL, stop := serve(t, "--port", "0", "--tls-cert", "node.pem", "--tls-key", "node-key.pem", "--tls-ca", "ca.pem",
		"--token-file", "token", "--access", "access.toml", "--log-level", "debug",
		"--peers", "ws://"+silent.Addr().String()+"/?key="+secrets["the key in a peer's URL"])
	var shown strings.Builder
	run := func(token string, args ...string) {
		got := execute(t.Context(), "", append(args, "--url", nodeURL, "--ca", "ca.pem", "--token", token)...)
		shown.WriteString(got.out + got.err)
	}
	ann := secrets["the token of a caller"]
	run(ann, "status")
	run(ann, "peers", "-o", "json")
	run(ann, "functions", "--all")
	run(ann, "call", "nothing", secrets["an argument"])
	run(ann, "call", "mpreg.describe", secrets["an argument"], "2")
	run(secrets["a token that is refused"], "call", "echo")
	run(secrets["the token of the cluster"], "call", "echo")
	shown.WriteString(metricsOf(t, nodeURL, ann))
	_, log := stop("node stopped")
	for what, secret := range secrets {
		if strings.Contains(log, secret) {
			t.Errorf("%s is in the log", what)
		}
		if strings.Contains(shown.String(), secret) {
			t.Errorf("%s is in what the node shows: %s", what, shown.String())
		}
	}
	if !strings.Contains(log, "credentials rejected") || !strings.Contains(shown.String(), "ann") && !strings.Contains(shown.String(), "unavailable") {
		t.Errorf("the log has %s\nand the node shows %s", log, shown.String())
	}
}

// metricsOf reads the metrics of a node whose CA is in this directory.
func metricsOf(t *testing.T, nodeURL, token string) string {
	t.Helper()
	text, err := os.ReadFile("ca.pem")
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}}
	defer web.CloseIdleConnections()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http"+strings.TrimPrefix(nodeURL, "ws")+"/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	response, err := web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("the metrics: %s, %v", response.Status, err)
	}
	return string(metrics)
}
