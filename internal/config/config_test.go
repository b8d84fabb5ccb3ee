package config_test

import (
	"context"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
)

func TestResolveNormalizes(t *testing.T) {
	in := config.Config{Host: " [::1] ", Peers: []string{" WS://a:1"}, MaxInFlightBytes: 400, KeepBytes: -1}
	c, err := config.Resolve(in, new(config.ServerOptions))
	if err != nil {
		t.Fatal(err)
	}
	got := []any{c.Host, c.Peers[0], in.Peers[0], c.LeaseMemoryBytes, c.KeepBytes}
	want := []any{"::1", "ws://a:1", " WS://a:1", int64(100), int64(math.MaxInt64 / 8)}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestResolveSuggestsFix(t *testing.T) {
	for want, c := range map[string]config.Config{
		"use ws://a:6747":                   {Peers: []string{"a"}},
		"use wss://a":                       {AdvertisedURLs: []string{"https://a"}},
		"use https://a.example":             {AllowedOrigins: []string{"https://a.example/page"}},
		"use a, and set port 80 separately": {Host: "a:80"},
		"such as shop.default.svc":          {TLSServerName: "wss://a"},
	} {
		if _, err := config.Resolve(c, new(config.ServerOptions)); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want suffix %q", err, want)
		}
	}
}

func TestEnvPrecedence(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile(".env", []byte("MPREG_NAME=file\nMPREG_PORT=010\nMPREG_KEEP_BYTES=1.5KiB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("MPREG_NAME", "process")
	t.Setenv("MPREG_PORT", "tcp://127.0.0.1:6747") // a Kubernetes service link
	c, err := config.FromEnv()
	if err != nil || c.Name != "process" || c.Port != 10 || c.KeepBytes != 1536 {
		t.Errorf("got %q, %d, %d, %v; want process, 10, 1536", c.Name, c.Port, c.KeepBytes, err)
	}
}

func TestSizeWithFraction(t *testing.T) {
	for text, want := range map[string]int64{
		"1.2Gi": 1288490189, "1.2GiB": 1288490189, "1.125Gi": 9 << 27, "100.1Mi": 104962458,
		"1.125GiB": 0, "1.2G": 0, "2000000.5": 0, "9999999.9Ti": 0,
	} {
		t.Setenv("MPREG_MEMORY_LIMIT_BYTES", text)
		if c, err := config.FromEnv(); c.MemoryLimitBytes != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got %d, %v; want %d", text, c.MemoryLimitBytes, err, want)
		}
	}
}

func TestResolveLoadsTokens(t *testing.T) {
	c := config.Config{TokenFile: filepath.Join(t.TempDir(), "tokens")}
	if err := os.WriteFile(c.TokenFile, []byte("#comment\nnew\n\nold\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var o config.ServerOptions
	if _, err := config.Resolve(c, &o); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	if got := config.AuthHeader(o.Token(log)).Get("Authorization"); got != "Bearer new" {
		t.Errorf("presents %q, want the first token", got)
	}
	for token, want := range map[string]bool{"new": true, "old": true, "#comment": false, "": false} {
		id, err := o.Authenticator(log)(t.Context(), hook.Credentials{Token: token})
		if (err == nil) != want || id.Node != want {
			t.Errorf("%q: got %+v, %v; want accepted = %t", token, id, err, want)
		}
	}
	config.WithToken("fixed")(&o.CommonOptions)
	if _, err := config.Resolve(c, &o); err == nil {
		t.Error("a token file was accepted together with WithToken")
	}
}

func TestAllowsOrigin(t *testing.T) {
	c := config.Config{AllowedOrigins: []string{"https://*.app.example"}}
	for _, tt := range []struct {
		origin, host string
		want         bool
	}{
		{"", "any.example", true},
		{"null", "localhost", false},
		{"http://127.0.0.1:1", "127.0.0.1:1", true},
		{"http://127.0.0.1:2", "127.0.0.1:1", false},
		{"http://rebound.example", "rebound.example", false},
		{"https://node.example", "backend:1", true},
		{"https://A.app.example:443", "localhost", true},
		{"http://a.app.example", "localhost", false},
		{"https://otherapp.example", "localhost", false},
	} {
		if got := c.AllowsOrigin(tt.origin, tt.host, []string{"wss://node.example"}); got != tt.want {
			t.Errorf("origin %q, host %q: got %t, want %t", tt.origin, tt.host, got, tt.want)
		}
	}
}

func TestResolvePeers(t *testing.T) {
	got, err := config.ResolvePeers(t.Context(), func(context.Context) ([]string, error) {
		return []string{"ws://b", " WS://a", "ws://a"}, nil
	})
	if want := []string{"ws://a", "ws://b"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	_, err = config.ResolvePeers(t.Context(), func(context.Context) ([]string, error) { panic("x") })
	if want := "the WithPeers callback panicked: x"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
}
