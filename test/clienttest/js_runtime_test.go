package clienttest_test

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// uploadBytes is more than the first window of a worker's input, and no multiple of the size of an item.
const uploadBytes = 1<<20 + 300_001

// serveChecksums starts the node that clients/js/test/runtime.mjs needs.
func serveChecksums(t *testing.T, cfg mpreg.Config) *mpreg.Server {
	t.Helper()
	s := nodetest.Serve(t, cfg)
	s.MustRegister("sha256", func(body io.Reader) (string, error) {
		hash := sha256.New()
		_, err := io.Copy(hash, body)
		return hex.EncodeToString(hash.Sum(nil)), err
	})
	return s
}

// TestJavaScriptRuntimes runs a caller and a worker in each runtime, with a private CA and a client certificate.
func TestJavaScriptRuntimes(t *testing.T) {
	t.Parallel()
	testkit.NodeModules(t)
	data := make([]byte, uploadBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	file := filepath.Join(t.TempDir(), "data")
	testkit.Must(t, os.WriteFile(file, data, 0o600))

	for name, find := range map[string]func(testing.TB) testkit.Interpreter{"node": testkit.NodeJS, "bun": testkit.Bun, "deno": testkit.Deno} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runtime := find(t)
			ca := testkit.NewCA(t)
			cert, key := ca.Issue("node")
			s := serveChecksums(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File})
			runtime = runtime.With("MPREG_URL="+s.URL(), "MPREG_TLS_CA="+ca.File, "MPREG_TLS_CERT="+cert, "MPREG_TLS_KEY="+key)
			if got := runIn(t, t.TempDir(), runtime, testkit.Root("clients", "js", "test", "runtime-main.mjs"), file); got != "ok\n" {
				t.Errorf("got %q, want %q", got, "ok\n")
			}
		})
	}
}

// uploadPage writes a file to the browser's private file system, so that the File that it uploads is one on disk.
const uploadPage = `<!doctype html><script type="module">
import { check } from "/test/runtime.mjs";
import * as cbor from "/node_modules/cborg/cborg.js";
async function run() {
  const handle = await (await navigator.storage.getDirectory()).getFileHandle("data", { create: true });
  const writer = await handle.createWritable();
  await writer.write(Uint8Array.from({ length: %d }, (_, i) => i %% 251));
  await writer.close();
  for (const options of [{}, { cbor }]) await check({ url: %q, options, file: await handle.getFile() });
  return "ok";
}
await fetch("/outcome", { method: "POST", body: await run().catch(String) });
</script>`

// TestPageUploads runs a caller and a worker in Chromium.
func TestPageUploads(t *testing.T) {
	program := testkit.Browser(t)
	testkit.NodeModules(t)
	outcomes := make(chan string, 1)
	pages := http.NewServeMux()
	server := httptest.NewServer(pages)
	defer server.Close()
	s := serveChecksums(t, mpreg.Config{AllowedOrigins: []string{server.URL}})
	pages.Handle("GET /", http.FileServer(http.Dir(testkit.Root("clients", "js"))))
	pages.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, uploadPage, uploadBytes, s.URL()) })
	pages.HandleFunc("POST /outcome", func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		outcomes <- string(text)
	})
	visit(t, program, server.URL)
	if got := testkit.Within(t, "a report from the page", outcomes); got != "ok" {
		t.Error(got)
	}
}
