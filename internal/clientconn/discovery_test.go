package clientconn

import (
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
)

// TestLearnedURLs checks that a client ignores referrals that are less secure than its configured URLs.
func TestLearnedURLs(t *testing.T) {
	referrals := []string{"ws://a", "wss://b", "http://c", "ws://user:secret@d", "", "ws://127.0.0.1:7", "wss://localhost:8"}
	var token Options
	config.WithToken("secret")(&token.CommonOptions)
	for _, row := range []struct {
		seeds string
		opts  Options
		want  []string
	}{
		{"ws://x", Options{}, []string{"ws://a", "wss://b"}},
		{"ws://x", token, []string{"ws://a", "wss://b"}},
		{"wss://x", Options{}, []string{"wss://b"}},
		{"WSS://x", Options{}, []string{"wss://b"}},
		{"ws://x,wss://y", Options{}, []string{"wss://b"}},
		{"ws://localhost", Options{}, []string{"ws://a", "wss://b", "ws://127.0.0.1:7", "wss://localhost:8"}},
		{"ws://localhost", token, []string{"wss://b", "ws://127.0.0.1:7", "wss://localhost:8"}},
		{"wss://[::1]:6", token, []string{"wss://b", "wss://localhost:8"}},
		{"ws://x", Options{NoDiscovery: true}, nil},
	} {
		c := newOffline(t, strings.Split(row.seeds, ","), &row.opts)
		c.setReferrals(row.seeds, "", referrals)
		if got := c.referralURLs(); !slices.Equal(got, row.want) {
			t.Errorf("%s, %+v: got %q, want %q", row.seeds, row.opts, got, row.want)
		}
	}
}
