package doctest_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// The guide to permissions between services has two nodes for each service. These are their services and hosts.
var (
	guideServices = []string{"storefront", "storefront", "reports", "reports", "billing", "billing"}
	guideHosts    = strings.NewReplacer(
		"shop1.example.com", "node-0", "shop2.example.com", "node-1", "reports1.example.com", "node-2",
		"reports2.example.com", "node-3", "billing1.example.com", "node-4", "billing2.example.com", "node-5")
)

// tutorialSettings are those of the security tutorial, from which the guide starts.
const tutorialSettings = `MPREG_TLS_CERT=node-0.pem
MPREG_TLS_KEY=node-0-key.pem
MPREG_TLS_CA=ca.pem
MPREG_TOKEN_FILE=cluster.token`

// TestServicePermissionsGuide runs the guide's commands, and applies its settings and files to a cluster under load.
// One of its nodes is mounted.
func TestServicePermissionsGuide(t *testing.T) {
	install(t)
	guide := read(t, "docs/guides/service-permissions.md")
	guide.text = guideHosts.Replace(guide.text)
	both := guide.section(t, "2. Accept both certificates and the token")
	t.Chdir(t.TempDir())
	run(t, "sh", "-ec", "mpreg cert node-0 node-1 node-2 node-3 node-4 node-5; mpreg token cluster.token")
	issueForServersOnly(t)
	issuing, trying := guide.section(t, "1. Issue certificates"), guide.section(t, "4. Try the rule")
	run(t, "sh", "-ec", issuing.block(t, "sh"))
	run(t, "sh", "-ec", both.block(t, "sh"))
	issued := time.Now()

	synctest.Test(t, func(t *testing.T) {
		testkit.Pass(time.Until(issued)) // the certificates are not valid before
		c := startSecuring(t)
		token, err := mpreg.TokenFromFile("cluster.token")
		testkit.Must(t, err)
		stopOps := c.startOps(token)
		c.wantSender("at first", "")

		c.restartAll(issuing.block(t, "ini"))
		c.wantSender("after step 1", "")

		c.restartAll(both.block(t, "ini"))
		c.wantSender("after step 2", "shared")

		stopOps()
		stopOps = c.startOps()
		defer stopOps()
		c.restartAll(guide.section(t, "3. Stop presenting the token").block(t, "ini"))
		c.wantSender("after step 3", "storefront")

		onTrial := trying.block(t, "toml")
		c.reload(onTrial)
		if records := strings.Join(c.audit.Take(), "\n"); strings.Contains(records, "refused") {
			t.Errorf("the trial logs permitted calls:\n%.2000s", records)
		}
		testkit.Must(t, c.chargeFromReports())
		c.audit.Await(t, "audit: call would be refused")
		if got := c.nodes[mountedNode].Status().NodeEntries["reports"]; !slices.Equal(got, []string{"reports-1", "reports-2"}) {
			t.Errorf("got the nodes %q for the entry reports, want both of its replicas", got)
		}

		c.reload(strings.Replace(onTrial, "node_call_trial = true", "", 1))
		testkit.WantError(t, "reports charges after step 5", c.chargeFromReports(), mpreg.PermissionDenied, mpreg.ExecutedNo)
		c.wantSender("after step 5", "storefront")
	})
	session(t, guide.section(t, "5. Enforce it"))
	testkit.Must(t, os.WriteFile("access.toml", []byte(trying.block(t, "toml")), 0o600))
	session(t, trying)
}

// issueForServersOnly replaces node-0.pem with a certificate that no node accepts from a client.
func issueForServersOnly(t *testing.T) {
	t.Helper()
	ca, err := tls.LoadX509KeyPair("ca.pem", "ca-key.pem")
	testkit.Must(t, err)
	node, err := tls.LoadX509KeyPair("node-0.pem", "node-0-key.pem")
	testkit.Must(t, err)
	node.Leaf.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	der, err := x509.CreateCertificate(rand.Reader, node.Leaf, ca.Leaf, node.Leaf.PublicKey, ca.PrivateKey)
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile("node-0.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
}
