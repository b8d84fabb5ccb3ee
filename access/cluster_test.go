package access_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A guardedCluster is a cluster in a synctest bubble whose nodes each load the same access file.
type guardedCluster struct {
	*mpregtest.Cluster
	t         *testing.T
	file      string
	nodeEntry string               // admits the nodes
	nodeToken string               // the name of the nodes' token file
	extra     []mpreg.ServerOption // for the nodes that start from now on
}

// newGuardedCluster starts n nodes. Their file has entries, admits the nodes, and accepts the tokens of signedToken.
func newGuardedCluster(t *testing.T, n int, entries string, opts ...mpregtest.Option) *guardedCluster {
	t.Helper()
	dir := t.TempDir()
	c := &guardedCluster{
		t: t, file: filepath.Join(dir, "access.toml"), nodeToken: filepath.Join(dir, "token"),
		nodeEntry: entry("nodes", "node", "node = true"),
	}
	write(t, filepath.Join(dir, "keys.json"), `{"keys":[{"kty":"oct","k":"`+strings.Repeat("A", 43)+`"}]}`)
	write(t, c.nodeToken, "node")
	c.reload(entries)
	c.Cluster = mpregtest.NewCluster(t, n, append(opts, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		file, err := access.Open(c.file)
		testkit.Must(t, err)
		token, err := mpreg.TokenFromFile(c.nodeToken)
		testkit.Must(t, err)
		return slices.Concat(file.Options(testkit.Quiet), []mpreg.ServerOption{token, mpreg.WithLogger(testkit.Quiet)}, c.extra)
	}))...)
	return c
}

// replace writes a new version of the file. Its modification time follows the fake clock, because the real one may not
// advance between two versions.
func (c *guardedCluster) replace(entries string) {
	c.t.Helper()
	write(c.t, c.file+".new", "[jwt]\nissuer = 'login'\naudience = 'shop'\nkeys = 'keys.json'", c.nodeEntry, entries)
	testkit.Must(c.t, os.Chtimes(c.file+".new", time.Now(), time.Now()))
	testkit.Must(c.t, atomicfile.Rename(c.file+".new", c.file))
}

// reload replaces the file, and waits for the time within which a node notices that.
func (c *guardedCluster) reload(entries string) {
	c.t.Helper()
	c.replace(entries)
	testkit.Pass(time.Second)
}

// socket opens a connection of the JSON protocol to a node, and sends it a token.
func (c *guardedCluster) socket(node int, token string) *testkit.Socket {
	c.t.Helper()
	s := testkit.Dial(c.t, c.Node(node).URL(), websocket.Dialer{NetDialContext: c.Dial})
	s.Send(fmt.Sprintf(`{"role":"auth","u":"a","token":%q}`, token))
	if got := s.Receive(); got.Error != nil {
		c.t.Fatalf("login: got %s, want success", got.Text)
	}
	return s
}

// clientFor returns the client that node 0 gives the handler of an HTTP request with a token.
func (c *guardedCluster) clientFor(token string) (*mpreg.Client, error) {
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set("Authorization", "Bearer "+token)
	return c.Node(0).Server().ClientFor(r)
}

// signedToken adds the registered claims to claims, and returns them as a JWT.
func signedToken(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	claims["iss"] = "login"
	claims["aud"] = "shop"
	claims["exp"] = 4e9
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(make([]byte, 32))
	testkit.Must(t, err)
	return token
}

// claimsEntry returns an entry for the callers whose JWT has certain claims.
func claimsEntry(name, claims, rest string) string {
	return fmt.Sprintf("[[caller]]\nname = %q\nclaims = { %s }\n%s\n", name, claims, rest)
}
