package releasetest_test

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// status is what the command line says of a node.
type status struct {
	Node    string         `json:"node"`
	Ready   bool           `json:"ready"`
	Members map[string]int `json:"members"`
	Seeds   []struct {
		URL   string `json:"url"`
		Node  string `json:"node"`
		Error string `json:"error"`
	} `json:"seeds"`
}

// await asks for a node's status, by the command line of a version, until it is as
// wanted.
func (n *node) await(v *version, what string, ready func(status) bool, flags ...string) {
	n.t.Helper()
	end := time.Now().Add(patience)
	poll := time.Tick(50 * time.Millisecond)
	for {
		var s status
		out := run(n.t, v.command, append([]string{"status", "--url", n.url, "-o", "json"}, flags...)...)
		if err := json.Unmarshal([]byte(out), &s); err != nil || s.Node != n.name {
			n.t.Fatalf("the status of %s: %v: %s", n.name, err, out)
		}
		if ready(s) {
			return
		}
		if time.Now().After(end) {
			n.t.Fatalf("not within %v: %s; last seen: %s", patience, what, out)
		}
		<-poll
	}
}

// TestClusterIDs: nodes of two clusters do not join, whatever their versions.
func TestClusterIDs(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		for _, pair := range [][2]*version{{old, today}, {today, old}} {
			first, second := pair[0], pair[1]
			t.Run(first.name+" first", func(t *testing.T) {
				a := serve(t, first, "a", settings{cluster: "one"})
				b := serve(t, second, "b", settings{cluster: "two", peers: []*node{a}})
				c := serve(t, second, "c", settings{cluster: "one", peers: []*node{a}})
				b.await(first, "b is refused", func(s status) bool {
					return len(s.Seeds) == 1 && s.Seeds[0].URL == a.url && s.Seeds[0].Error != ""
				})
				for n, want := range map[*node]int{a: 2, b: 1, c: 2} {
					n.await(second, "it knows its cluster", func(s status) bool { return s.Members["alive"] == want })
				}
				c.leave()
				b.leave()
				a.leave()
			})
		}
	})
}

// TestTokenWithoutAuthenticator: nodes that have the same token, and no authenticator,
// join each other, whichever version dials. One of today turns away a client or node without it.
func TestTokenWithoutAuthenticator(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		for _, pair := range [][2]*version{{old, today}, {today, old}} {
			first, second := pair[0], pair[1]
			t.Run(first.name+" first", func(t *testing.T) {
				a := serve(t, first, "a", settings{token: "s3cret", open: true})
				b := serve(t, second, "b", settings{token: "s3cret", open: true, peers: []*node{a}})
				for _, n := range []*node{a, b} {
					n.await(today, "both are members", func(s status) bool { return s.Members["alive"] == 2 }, "--token", "s3cret")
					if got, want := run(t, old.program, "whoami", n.url, "a", "s3cret"), " map[]: 3\n"; got != want {
						t.Errorf("a client with the token, by %s: got %q, want %q", n.name, got, want)
					}
				}
				guarded := map[*version]*node{first: a, second: b}[today]
				if got, want := run(t, old.program, "whoami", guarded.url, "a", ""), "refused: unauthenticated no\n"; got != want {
					t.Errorf("a client without a token: got %q, want %q", got, want)
				}
				c := serve(t, old, "c", settings{peers: []*node{guarded}})
				c.await(today, "it is turned away", func(s status) bool { return len(s.Seeds) == 1 && s.Seeds[0].Error != "" })
				c.leave()
				b.leave()
				a.leave()
			})
		}
	})
}

// TestTokens: nodes let each other in by a token, and take each other's word for who
// a client is.
func TestTokens(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		a := serve(t, old, "old-node", settings{token: "s3cret"})
		b := serve(t, today, "new-node", settings{token: "s3cret", peers: []*node{a}})
		for _, client := range []*version{old, today} {
			for _, way := range [][2]*node{{a, b}, {b, a}} {
				by, at := way[0], way[1]
				for token, want := range map[string]string{
					"s3cret": "node map[]: 3\n",
					"guest":  "guest map[of:the house]: permission_denied: add is not for a guest\n",
					"wrong":  "refused: unauthenticated no\n",
					"":       "refused: unauthenticated no\n",
				} {
					if got := run(t, client.program, "whoami", by.url, at.name, token); got != want {
						t.Errorf("%s client, by %s, with the token %q: got %q, want %q", client.name, by.name, token, got, want)
					}
				}
			}
		}
		b.leave()
		a.leave()
	})
}

// TestStrictSecurity has nodes of a release on both sides of a strict one: a seed without credentials, which must
// stay out, and a node that dials with the token, which must join.
func TestStrictSecurity(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		outsider := serve(t, old, "outsider", settings{})
		strict := serve(t, today, "strict", settings{token: "s3cret", strict: true, peers: []*node{outsider}})
		strict.await(today, "it rejects its seed", func(s status) bool {
			return len(s.Seeds) == 1 && strings.Contains(s.Seeds[0].Error, "does not accept its credentials") && s.Members["alive"] == 1
		}, "--token", "s3cret")

		member := serve(t, old, "member", settings{token: "s3cret", peers: []*node{strict}})
		if got, want := run(t, today.program, "whoami", strict.url, "member", "s3cret"), "node map[]: 3\n"; got != want {
			t.Errorf("a call through the strict node: got %q, want %q", got, want)
		}
		strict.await(today, "only the member has joined", func(s status) bool { return s.Members["alive"] == 2 }, "--token", "s3cret")
		member.leave()
		strict.leave()
		outsider.leave()
	})
}

// TestRenewedClientToken checks that a token that a Go client presents on its open connection does not end that connection
// to a released node.
func TestRenewedClientToken(t *testing.T) {
	withRelease(t, func(t *testing.T, old, _ *version) {
		n := serve(t, old, "old", settings{token: "s3cret"})
		file := filepath.Join(t.TempDir(), "token")
		testkit.Must(t, os.WriteFile(file, []byte("s3cret"), 0o600))
		token, err := mpreg.TokenFromFile(file)
		testkit.Must(t, err)
		var written atomic.Int64
		var log testkit.Journal
		client := nodetest.Connect(t, n.url, token, mpreg.WithLogger(log.Logger()),
			mpreg.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := new(net.Dialer).DialContext(ctx, network, addr)
				return countingConn{conn, &written}, err
			}))
		_, err = client.Call(t.Context(), "echo", 1)
		testkit.Must(t, err)

		const size = 4000 // more than anything else that the client writes
		testkit.Must(t, os.WriteFile(file, []byte(strings.Repeat("x", size)), 0o600))
		testkit.Eventually(t, "the client presents the new token", func() bool { return written.Load() > size })
		if _, err := client.Call(t.Context(), "echo", 1); err != nil { // a new connection would be rejected
			t.Errorf("the call after the renewal failed: %v\n%s", err, log.Take())
		}
		n.leave()
	})
}

type countingConn struct {
	net.Conn
	written *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	defer c.written.Add(int64(len(p)))
	return c.Conn.Write(p)
}
