package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestTLSSettingsKeepTokenOffPlainURLs(t *testing.T) {
	_, ca := startTLSNode(t)
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("%s was requested with Authorization %q", r.URL, r.Header.Get("Authorization"))
	}))
	defer plain.Close()
	url := strings.Replace(plain.URL, "http://127.0.0.1", "ws://0.0.0.0", 1) // not loopback, but it leads to this machine
	for _, command := range [][]string{{"doctor"}, {"call", "echo"}} {
		for _, setting := range []string{"--ca=" + ca, "--tls-server-name=nodes"} {
			got := execute(t.Context(), "", append(command, "--url", url, "--token", "secret", setting)...)
			if got.status == exitOK || !strings.Contains(got.out+got.err, "use wss://") {
				t.Errorf("%s %s: got %+v", command, setting, got)
			}
		}
	}
}
