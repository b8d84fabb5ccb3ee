package conformance_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
)

// editAccessFile replaces the line with the caller's token, and waits for the reload. The cell must own its cluster.
func (c *cell) editAccessFile(replacement string) {
	c.Helper()
	text, err := os.ReadFile(c.accessPath)
	testkit.Must(c, err)
	edited := strings.Replace(string(text), tokenLine(callerToken), replacement, 1) +
		"[[caller]]\nname = 'marker'\ncall = ['echo']\n" + tokenLine("marker") +
		"[jwt]\nissuer = 'login'\naudience = 'shop'\nkeys = 'keys.json'\n"
	zeroKey := `{"keys":[{"kty":"oct","k":"` + strings.Repeat("A", 43) + `"}]}`
	testkit.Must(c, os.WriteFile(filepath.Join(filepath.Dir(c.accessPath), "keys.json"), []byte(zeroKey), 0o600))
	testkit.Must(c, os.WriteFile(c.accessPath+".new", []byte(edited), 0o600))
	testkit.Must(c, atomicfile.Rename(c.accessPath+".new", c.accessPath))
	testkit.Eventually(c, "the access file is reloaded", func() bool {
		allowed, _ := c.accessFile.Check("marker", "echo")
		return allowed
	})
}

func tokenLine(token string) string {
	return fmt.Sprintf("token = \"sha256:%x\"\n", sha256.Sum256([]byte(token)))
}

func replacedToken(c *cell) {
	testkit.Slow(c)
	c.ownCluster(mpreg.Config{})
	earlier, later := c.newProbe(), c.newProbe()
	_, running := c.startRunning(call("block", earlier.key), earlier)
	c.editAccessFile(tokenLine("replacement"))
	c.wantError(c.do(call("record", later.key, nil)), mpreg.Unauthenticated, no)
	c.wantRuns(later, 0)
	testkit.Must(c, running.ctx.Err())
}

func tenantAtPermittedReplica(c *cell) {
	testkit.Slow(c)
	c.ownCluster(mpreg.Config{})
	tenant := func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Claims["org.id"] }
	testkit.Must(c, c.entry.Register("report", func() string { return "forbidden" }, "us"))
	testkit.Must(c, c.executingNode().Register("report", tenant, "eu"))
	testkit.Eventually(c, "the entry node knows both replicas", func() bool {
		providers, err := mpreg.Call[[]mpreg.Provider](c.ctx, c.entry.Client(), "mpreg.providers", "report")
		return err == nil && len(providers) == 2
	})
	c.editAccessFile("claims = { org.id = '*' }\nat = ['eu']\n")
	claims := jwt.MapClaims{"iss": "login", "aud": "shop", "exp": 4e9, "org": map[string]string{"id": "acme"}}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString(make([]byte, 32))
	testkit.Must(c, err)
	c.connect(c.endpoint(token))
	for range 5 {
		c.wantResult(c.do(call("report")), "acme")
	}
}

func limitedNode(c *cell) {
	// The provider dials the entry node, and knows it by its certificate. A token would take precedence.
	c.cluster = startEntry(c.T, c.path, settings{noToken: true})
	c.addProviderThatAllows(c.nameOf("block"))
	c.connect(c.endpoint(callerToken))

	allowed, denied := c.newProbe(), c.newProbe()
	_, running := c.startRunning(call("block", allowed.key), allowed)
	info := running.host.info(running.ctx)
	c.wantJSON(info.Sender, "storefront")
	c.wantJSON(info.Caller, callerToken)
	c.wantError(c.do(call("record", denied.key, nil)), mpreg.PermissionDenied, no)
	c.wantRuns(denied, 0)
}

// addProviderThatAllows adds a node that runs the functions, or has their worker. Its access file names the entry node
// storefront, and limits it to one function.
func (c *cell) addProviderThatAllows(function string) {
	text := fmt.Sprintf("[[caller]]\nname = 'storefront'\ncertificate = 'CN=node'\nnode = true\nnode_call = [%q]\n", function) +
		"[[caller]]\nname = 'worker'\noffer = true\n" + tokenLine(workerToken)
	c.accessPath = filepath.Join(c.TempDir(), "provider.toml")
	testkit.Must(c, os.WriteFile(c.accessPath, []byte(text), 0o600))
	var err error
	c.accessFile, err = access.Open(c.accessPath)
	testkit.Must(c, err)
	provider := c.startNode(settings{config: mpreg.Config{Unreachable: true, TLSClientCA: c.ca.File}}, c.executor == remote)
	c.host = provider
	if c.executor != remote {
		c.host = c.addWorker(c.mutualEndpoint(provider))
	}
	c.awaitCatalogs()
}

// mutualEndpoint returns a worker's way to n, which requires a client certificate.
func (c *cell) mutualEndpoint(n *node) endpoint {
	e := c.endpoint(workerToken)
	e.urls = []string{n.URL()}
	e.node = n.Server
	e.cert, e.key = c.ca.Issue("worker")
	e.tls = c.presenting(e.cert, e.key)
	return e
}

func certificateAlone(c *cell) {
	c.cluster = startCluster(c.T, c.path, settings{ownTLS: true})
	connectAs := func(name string) {
		e := c.endpoint("")
		e.cert, e.key = c.ca.Issue(name)
		e.tls = c.presenting(e.cert, e.key)
		c.connect(e)
	}
	known, unknown := c.newProbe(), c.newProbe()
	connectAs("holder")
	_, running := c.startRunning(call("block", known.key), known)
	c.wantJSON(running.host.info(running.ctx).Caller, callerToken)

	connectAs("stranger")
	got := c.do(call("record", unknown.key, nil))
	c.wantError(got, mpreg.Unauthenticated, no)
	if !strings.Contains(got.Err.Message, "CN=stranger") {
		c.Errorf("got %v, want an error that names the certificate", got)
	}
	c.wantRuns(unknown, 0)
}
