package clienttest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// eachWebSocket runs test in parallel with the built-in WebSocket of Node.js and with the ws package.
// The latter run also uses the oldest cborg that package.json allows, instead of the newest.
// Without `npm ci`, the former skips only the JavaScript tests that need a package.
func eachWebSocket(t *testing.T, test func(t *testing.T, node testkit.Interpreter)) {
	t.Helper()
	node := testkit.NodeJS(t)
	for _, socket := range []string{"built-in", "ws"} {
		t.Run(socket, func(t *testing.T) {
			t.Parallel()
			cborg := "cborg"
			if socket == "ws" {
				testkit.NodeModules(t)
				cborg = "cborg-oldest"
			}
			test(t, node.With("MPREG_TEST_SOCKET="+socket, "MPREG_TEST_CBORG="+cborg))
		})
	}
}

// runIn runs a script in a directory, and returns its standard output.
func runIn(t *testing.T, dir string, program testkit.Interpreter, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.Patience)
	defer cancel()
	cmd := program.Command(ctx, args...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// TestJavaScriptUnits runs the client's own tests, which use scripted nodes.
func TestJavaScriptUnits(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(testkit.Root("clients", "js", "test", "*.test.mjs"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no tests: %v", err)
	}
	eachWebSocket(t, func(t *testing.T, node testkit.Interpreter) {
		for _, file := range files {
			runIn(t, t.TempDir(), node, file)
		}
	})
}

// TestJavaScriptLive runs the client's tests that need a real node. The node requires a token and a
// client certificate, which the client finds through .env.
func TestJavaScriptLive(t *testing.T) {
	t.Parallel()
	eachWebSocket(t, func(t *testing.T, node testkit.Interpreter) {
		dir, ca := t.TempDir(), testkit.NewCA(t)
		token := filepath.Join(dir, "cluster.token")
		testkit.Must(t, os.WriteFile(token, []byte("secret\n"), 0o600))
		cert, key := ca.Issue("node")
		s := nodetest.Serve(t, mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File, TokenFile: token})
		s.MustRegister("bytes", func() []byte { return []byte("hi") })
		s.MustRegister("show", func(b []byte, at time.Time, x []float32, m map[string]int, set []string, id int64, zero uint, large int64) string {
			return fmt.Sprintf("%x %d %v %v %v %d %d %d", b, at.Unix(), x, m, set, id, zero, large)
		})
		settings := []string{
			"MPREG_URL=" + s.URL(), "MPREG_TOKEN_FILE=" + token,
			"MPREG_TLS_CA=" + ca.File, "MPREG_TLS_CERT=" + cert, "MPREG_TLS_KEY=" + key,
		}
		testkit.Must(t, os.WriteFile(filepath.Join(dir, ".env"), []byte(strings.Join(settings, "\n")), 0o600))
		runIn(t, dir, node, testkit.Root("clients", "js", "test", "cluster.live.mjs"))
	})
}
