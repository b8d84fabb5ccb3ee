package clienttest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// page calls a function, and tells the server that it came from what became of that.
const page = `<!doctype html><script type="module">
import { Cluster } from "/mpreg.mjs";
const cluster = new Cluster(%q);
const outcome = await cluster.call("add", 1, 2).catch((e) => e.message);
await fetch("/outcome", { method: "POST", body: String(outcome) });
</script>`

// TestPage: a page from another port calls a function if the node has the setting for that, and otherwise
// not.
func TestPage(t *testing.T) {
	program := testkit.Browser(t)
	for name, test := range map[string]struct {
		listed bool
		want   string
	}{"with its origin listed": {true, "3"}, "without": {false, "no node answers"}} {
		t.Run(name, func(t *testing.T) {
			outcomes := make(chan string, 1)
			pages := http.NewServeMux()
			pages.HandleFunc("GET /mpreg.mjs", func(w http.ResponseWriter, r *http.Request) {
				http.ServeFile(w, r, filepath.Join("..", "..", "clients", "js", "mpreg.mjs"))
			})
			pages.HandleFunc("POST /outcome", func(_ http.ResponseWriter, r *http.Request) {
				text, _ := io.ReadAll(r.Body)
				outcomes <- string(text)
			})
			server := httptest.NewServer(pages)
			defer server.Close()
			if test.listed {
				t.Setenv("MPREG_ALLOWED_ORIGINS", server.URL)
			}
			cfg, err := mpreg.ConfigFromEnv()
			testkit.Must(t, err)
			cfg.Host, cfg.Port = "127.0.0.1", 0
			s := nodetest.Serve(t, cfg)
			testkit.Must(t, s.Register("add", func(a, b int) int { return a + b }))
			pages.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, page, s.URL()) })
			visit(t, program, server.URL)
			got := testkit.Within(t, "what the page says", outcomes)
			if !strings.HasPrefix(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if !test.listed && !strings.Contains(got, "MPREG_ALLOWED_ORIGINS may lack "+server.URL) {
				t.Errorf("%q does not name the origin as a possible cause", got)
			}
		})
	}
}

// visit has a browser show a page until the test ends. The browser finds no host but this one.
func visit(t *testing.T, program, url string) {
	t.Helper()
	ctx, leave := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--user-data-dir="+t.TempDir(), url)
	cmd.Stderr = io.Discard // through a pipe, so that Wait waits for all processes of the browser
	testkit.Must(t, cmd.Start())
	t.Cleanup(func() {
		leave()
		_ = cmd.Wait()
	})
}
