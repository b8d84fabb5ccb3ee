package proxytest_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestHTTP(t *testing.T) {
	c, proxies := startProxies(t, mpreg.Config{})
	for _, p := range proxies {
		t.Run(p.name+"/events", func(t *testing.T) { testEvents(t, c, p) })
		t.Run(p.name+"/disconnect", func(t *testing.T) { testDisconnect(t, c, p) })
		t.Run(p.name+"/upload", func(t *testing.T) { testUpload(t, c, p) })
		t.Run(p.name+"/gzip", func(t *testing.T) { testGzip(t, p) })
		t.Run(p.name+"/header", func(t *testing.T) { testHeader(t, p) })
		t.Run(p.name+"/origin", func(t *testing.T) { testOrigin(t, p) })
		t.Run(p.name+"/no retries", func(t *testing.T) { testNoRetries(t, c, p) })
	}
	for _, n := range c.nodes {
		testkit.Must(t, n.stop())
	}
	for _, p := range proxies {
		// The first request may find a pooled connection that the proxy has not yet seen closing.
		testkit.Eventually(t, p.name+" responds with status 503 without nodes", func() bool {
			_, err := p.text(t.Context(), http.MethodPost, "/call/echo", nil)
			return strings.HasPrefix(fmt.Sprint(err), "status 503")
		})
	}
}

// testEvents reads an item of a stream that never ends, which a buffering proxy would hold back.
// Disconnecting then ends the stream.
func testEvents(t *testing.T, c *cluster, p *proxy) {
	id := p.name + "-events"
	response, err := p.send(t.Context(), http.MethodPost, "/call/greet", strings.NewReader(`"`+id+`"`), "Accept", "text/event-stream")
	testkit.Must(t, err)
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Text() != `data: "hello"`; {
		if !lines.Scan() {
			t.Fatalf("status %d and no event: %v", response.StatusCode, lines.Err())
		}
	}
	testkit.Must(t, response.Body.Close())
	testkit.Eventually(t, "the stream ends", func() bool { return c.ledger.count(id) == 1 })
}

// testDisconnect gives up on a call that has sent nothing yet, which must cancel the function.
func testDisconnect(t *testing.T, c *cluster, p *proxy) {
	id := p.name + "-disconnect"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	call := testkit.Later(func() (string, error) { return httpCaller(p).call(ctx, "hold", id, "") })
	testkit.Eventually(t, "the function starts", func() bool { return c.ledger.count(id) == 1 })
	cancel()
	testkit.Within(t, "the call ends", call)
	testkit.Eventually(t, "the function is canceled", func() bool { return c.ledger.count(id+" canceled") == 1 })
}

// testUpload sends far more than nginx's default limit. The body ends only after the function has started,
// which a buffering proxy would prevent.
func testUpload(t *testing.T, c *cluster, p *proxy) {
	id, data := p.name+"-upload", make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	rest, end := io.Pipe()
	defer end.Close()
	body := io.MultiReader(bytes.NewReader(data), rest)
	digest := testkit.Later(func() (string, error) { return p.text(t.Context(), http.MethodPut, "/call/digest?arg="+id, body) })
	testkit.Eventually(t, "the function starts", func() bool { return c.ledger.count(id) == 1 })
	testkit.Must(t, end.Close())
	got := testkit.Within(t, "the response", digest)
	testkit.Must(t, got.Err)
	if want := fmt.Sprintf(`"%x"`, sha256.Sum256(data)); got.Value != want {
		t.Errorf("got the digest %s, want %s", got.Value, want)
	}
}

func testGzip(t *testing.T, p *proxy) {
	want := `"` + strings.Repeat("compressible ", 1000) + `"`
	var body bytes.Buffer
	w := gzip.NewWriter(&body)
	_, err := io.WriteString(w, want)
	testkit.Must(t, err)
	testkit.Must(t, w.Close())
	if got, err := p.text(t.Context(), http.MethodPost, "/call/echo", &body, "Content-Encoding", "gzip"); got != want {
		t.Errorf("got %.40s, %v; want %v", got, err, want)
	}
}

// testHeader sends a name with an underscore, which nginx drops by default.
func testHeader(t *testing.T, p *proxy) {
	got, err := p.text(t.Context(), http.MethodPost, "/call/header", strings.NewReader(`"user_id"`), "Mpreg-Header-user_id", "7")
	if got != `"7"` {
		t.Errorf("got %s, %v; want %s", got, err, `"7"`)
	}
}

// testOrigin checks that a node recognizes a page that it served through the proxy, and no other.
func testOrigin(t *testing.T, p *proxy) {
	for origin, allowed := range map[string]bool{"https://" + p.address: true, "https://example.com": false} {
		if _, err := p.text(t.Context(), http.MethodPost, "/call/echo", strings.NewReader("1"), "Origin", origin); allowed != (err == nil) {
			t.Errorf("origin %s: %v", origin, err)
		}
	}
}

// testNoRetries checks that the proxy does not repeat a request that has run and failed, not even a PUT, which
// proxies take for idempotent.
func testNoRetries(t *testing.T, c *cluster, p *proxy) {
	for _, method := range []string{http.MethodPost, http.MethodPut} {
		id := p.name + "-crash-" + method
		if _, err := p.text(t.Context(), method, "/crash/"+id, strings.NewReader("1")); err == nil || c.ledger.count(id) != 1 {
			t.Errorf("%s ran %d times and returned %v", id, c.ledger.count(id), err)
		}
	}
	id := p.name + "-fail"
	_, err := p.text(t.Context(), http.MethodPost, "/call/fail", strings.NewReader(`"`+id+`"`))
	if text := fmt.Sprint(err); !strings.HasPrefix(text, "status 503") || !strings.Contains(text, "has run") || c.ledger.count(id) != 1 {
		t.Errorf("%s ran %d times and returned %v", id, c.ledger.count(id), err)
	}
}
