package clienttest_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// bundleResult is what the application of bundle.mjs reports, once for each of its two clients.
const bundleResult = "18446744073709551616"

var bundlers = []string{"esbuild", "webpack", "vite"}

// TestJavaScriptBundles bundles the packed client without warnings, and runs the bundles.
func TestJavaScriptBundles(t *testing.T) {
	node, modules := testkit.NodeJS(t), testkit.NodeModules(t)
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS(testkit.Root("clients", "js", "test", "bundlers"))))
	npm := testkit.Interpreter{Args: []string{"npm", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", "--loglevel=error"}}
	tarball := strings.TrimSpace(runIn(t, dir, npm, "pack", testkit.Root("clients", "js")))
	runIn(t, dir, npm, "install", "--no-save", "./"+tarball) // and the locked bundlers
	if warnings := runIn(t, dir, node, "bundle.mjs"); warnings != "" {
		t.Errorf("warnings:\n%s", warnings)
	}

	t.Run("node", func(t *testing.T) {
		s := nodetest.Serve(t, mpreg.Config{})
		// Without flags, Node.js 20 has to find ws at run time.
		plain := testkit.Interpreter{Args: node.Args[:1], Env: []string{"MPREG_URL=" + s.URL(), "NODE_PATH=" + modules}}
		for _, bundle := range []string{"esbuild-node.cjs", "webpack-node.cjs", "vite-node.js"} {
			if got := runIn(t, dir, plain, filepath.Join("dist", bundle)); got != strings.Repeat(bundleResult+"\n", 2) {
				t.Errorf("%s: got %q", bundle, got)
			}
		}
	})
	t.Run("browser", func(t *testing.T) { runBundlesInBrowser(t, dir, modules) })
}

// unbundled sets up the page for the bundles, and itself uses the client and cborg without a bundler.
const unbundled = `import { Cluster } from "/copy.mjs";
import * as cbor from "/node_modules/cborg/cborg.js";
globalThis.nodeURL = %q;
globalThis.report = (body) => fetch("/outcome", { method: "POST", body });
const cluster = new Cluster(nodeURL, { cbor });
cluster.offer({ first: (array) => array[0] }).ready.then(async () => {
  const text = await cluster.with({ codec: "json" }).call("echo", new Uint8Array(10000));
  return text === btoa("\0".repeat(10000)) ? cluster.call("first", [new Float64Array([2 ** 64])]) : [text];
}).then(([number]) => String(BigInt(number))).catch(String).then(report);`

// runBundlesInBrowser loads all browser bundles in one page, whose policy forbids eval.
func runBundlesInBrowser(t *testing.T, dir, modules string) {
	t.Helper()
	program := testkit.Browser(t)
	outcomes := make(chan string, 1+2*len(bundlers))
	pages := http.NewServeMux()
	server := httptest.NewServer(pages)
	defer server.Close()
	s := nodetest.Serve(t, mpreg.Config{AllowedOrigins: []string{server.URL}})
	pages.Handle("GET /", http.FileServer(http.Dir(dir)))
	pages.Handle("GET /node_modules/", http.StripPrefix("/node_modules", http.FileServer(http.Dir(modules))))
	pages.HandleFunc("POST /outcome", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		outcomes <- string(text)
	})
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "unbundled.js"), fmt.Appendf(nil, unbundled, s.URL()), 0o600))
	pages.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; connect-src 'self' "+s.URL())
		fmt.Fprint(w, `<!doctype html><script type="module" src="/unbundled.js"></script>`)
		for _, bundler := range bundlers {
			fmt.Fprintf(w, `<script type="module" src="/dist/%s-browser.js"></script>`, bundler)
		}
	})
	visit(t, program, server.URL)
	for range cap(outcomes) {
		if got := testkit.Within(t, "a report from the page", outcomes); got != bundleResult {
			t.Errorf("got %.200q, want %q", got, bundleResult)
		}
	}
}
