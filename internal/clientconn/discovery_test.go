package clientconn

import (
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
)

// TestLearnedURLs: what a node tells does not take a client to where its token and its calls are kept
// less well than on the way to the URLs that it was given.
func TestLearnedURLs(t *testing.T) {
	told := []string{"ws://a", "wss://b", "http://c", "ws://user:secret@d", "", "ws://127.0.0.1:7", "wss://localhost:8"}
	var token Options
	config.WithToken("secret")(&token.CommonOptions)
	for _, row := range []struct {
		given string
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
		c := New(strings.Split(row.given, ","), &row.opts)
		c.setReferrals(row.given, "", told)
		if got := c.referralURLs(); !slices.Equal(got, row.want) {
			t.Errorf("%s, %+v: got %q, want %q", row.given, row.opts, got, row.want)
		}
		_ = c.Close()
	}
}
