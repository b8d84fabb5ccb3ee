package main

import (
	"net/http"
	"strings"
	"testing"
)

// TestMetrics: a node shows its metrics and those of its process. A program that asks for a
// name which is not the node's gets them only if they are open.
func TestMetrics(t *testing.T) {
	for _, row := range []struct {
		args   []string
		status int // for a foreign name
	}{{nil, http.StatusForbidden}, {[]string{"--insecure"}, http.StatusMisdirectedRequest}, {[]string{"--open-metrics"}, http.StatusOK}} {
		nodeURL, stop := serve(t, append(row.args, "--port", "0", "--log-level", "error")...)
		if got := execute(t.Context(), "", "call", "--url", nodeURL, "echo", "1"); got.status != exitOK {
			t.Errorf("got %+v, want status %v", got, exitOK)
		}
		status, page := readPage(t, http.MethodGet, nodeURL, "/metrics", "")
		for _, line := range []string{`mpreg_calls_total{function="echo",outcome="ok",role="local"} 1`, "go_goroutines ", "process_cpu_seconds_total "} {
			if status != http.StatusOK || !strings.Contains(page, "\n"+line) {
				t.Errorf("%v: no line begins with %s: %d\n%s", row.args, line, status, page)
			}
		}
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http"+strings.TrimPrefix(nodeURL, "ws")+"/metrics", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = "node.example.com"
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode != row.status {
			t.Errorf("%v: %s, want %d", row.args, response.Status, row.status)
		}
		stop()
	}
}
