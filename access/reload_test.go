package access

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func (c *cacheTest) writeBeside(name string, text []byte) {
	testkit.Must(c.t, os.WriteFile(filepath.Join(filepath.Dir(c.name), name), text, 0o600))
	testkit.Pass(2 * time.Second)
}

// revokeStatic removes the token "static" from the access file, and expects a warning about the named file.
func (c *cacheTest) revokeStatic(settings, broken string) {
	c.t.Helper()
	c.rewrite(strings.Replace(c.accessFile(settings), hashOf("static"), hashOf("other"), 1))
	c.expect("static", "invalid", 0)
	if lines := c.log.Take(); !slices.ContainsFunc(lines, func(line string) bool {
		return strings.Contains(line, "not in effect") && strings.Contains(line, broken)
	}) {
		c.t.Errorf("log: %q", lines)
	}
	if _, err := Open(c.name); err == nil {
		c.t.Errorf("Open accepted a broken %s", broken)
	}
}

func TestReloadWithBrokenKeyFile(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.writeBeside("keys.json", c.jwks)
		c.rewrite(c.accessFile(`keys = "keys.json"`))
		c.writeBeside("keys.json", []byte("{"))
		c.revokeStatic(`keys = "keys.json"`, "keys.json")
		c.expect(c.token("a"), "valid", 0)

		c.revokeStatic(`keys = "new-keys.json"`, "new-keys.json")
		c.expect(c.token("a"), "invalid", 0)
		c.writeBeside("new-keys.json", c.jwks)
		c.expect(c.token("a"), "valid", 0)
	})
}

func TestReloadOfEmptyKeyFile(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.writeBeside("keys.json", c.jwks)
		c.rewrite(c.accessFile(`keys = "keys.json"`))
		c.expect("static", "valid", 0)
		c.log.Take()
		c.writeBeside("keys.json", nil)
		c.expect(c.token("a"), "valid", 0)
		if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "must hold a JWKS") {
			t.Errorf("log: %q", lines)
		}
	})
}

func TestReloadWithBrokenCA(t *testing.T) {
	site := httptest.NewTLSServer(nil)
	site.Close()
	testCache(t, func(t *testing.T, c *cacheTest) {
		c.writeBeside("ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}))
		c.rewrite(c.accessFile(`ca = "ca.pem"`))
		c.intercept(c.policy().jwt.remote().provider)
		c.expect(c.token("a"), "valid", 0)
		c.writeBeside("ca.pem", nil)
		c.revokeStatic(`ca = "ca.pem"`, "ca.pem")
		c.expect(c.token("a"), "valid", 0)

		c.revokeStatic(`ca = "absent.pem"`, "absent.pem")
		c.expect(c.token("a"), "retry", 0) // the fetch fails before it dials
	})
}

func TestReloadOfBlankFile(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		for _, blank := range []string{"", " \r\n\t\n", "\ufeff", "\xff\xfe\r\x00\n\x00"} {
			c.rewrite(blank)
			c.expect("static", "valid", 0)
			if lines := c.log.Take(); len(lines) != 1 || !strings.Contains(lines[0], "is empty; to revoke all access") {
				t.Errorf("log after %q: %q", blank, lines)
			}
			if _, err := Open(c.name); err != nil {
				t.Errorf("cannot start with %q: %v", blank, err)
			}
		}
		for _, deliberate := range []string{"caller = []", "# nobody"} {
			c.rewrite(c.accessFile(""))
			c.expect("static", "valid", 0)
			c.rewrite(deliberate)
			c.expect("static", "invalid", 0)
		}
	})
}

// TestReloadWaitsForNoKeys moves the keys to a URL that does not respond.
func TestReloadWaitsForNoKeys(t *testing.T) {
	testCache(t, func(t *testing.T, c *cacheTest) {
		client := serveFile(t, c.file).connect(c.token("a")).With(mpreg.Timeout(time.Second))
		testkit.Must(t, client.Ready(t.Context()))
		c.override("/moved", hang)
		c.rewrite(c.accessFile(`keys = "` + c.issuer + `/moved"`))
		c.intercept(c.policy().jwt.remote().provider)
		if _, err := client.Call(t.Context(), "echo", 1); err != nil {
			t.Errorf("call while the keys are fetched: got %v, want success", err)
		}
		testkit.Pass(time.Minute)
		if _, err := client.Call(t.Context(), "echo", 1); err == nil {
			t.Error("a call succeeded after the recheck, want an error, because the token was never verified again")
		}
	})
}
