package doctest_test

import (
	"context"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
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
MPREG_TOKEN_FILE=cluster.token
MPREG_STRICT_SECURITY=true`

// TestServicePermissionsGuide runs the guide's commands, and applies its settings and files to a cluster under load.
func TestServicePermissionsGuide(t *testing.T) {
	install(t)
	guide := read(t, "docs/guides/service-permissions.md")
	guide.text = guideHosts.Replace(guide.text)
	both := guide.section(t, "2. Accept both certificates and the token")
	t.Chdir(t.TempDir())
	run(t, "sh", "-ec", "mpreg cert node-0 node-1 node-2 node-3 node-4 node-5; mpreg token cluster.token")
	run(t, "sh", "-ec", guide.section(t, "1. Issue certificates").block(t, "sh"))
	run(t, "sh", "-ec", both.block(t, "sh"))
	issued := time.Now()

	synctest.Test(t, func(t *testing.T) {
		testkit.Pass(time.Until(issued)) // the certificates are not valid before
		c := startSecuring(t)
		token, err := mpreg.TokenFromFile("cluster.token")
		testkit.Must(t, err)
		stopOps := c.startOps(token)
		c.wantSender("at first", "")

		c.restartAll(both.block(t, "ini"))
		c.wantSender("after step 2", "shared")

		stopOps()
		stopOps = c.startOps()
		defer stopOps()
		c.restartAll(guide.section(t, "3. Stop presenting the token").block(t, "ini"))
		c.wantSender("after step 3", "storefront")

		onTrial := guide.section(t, "4. Try the rule").block(t, "toml")
		c.reload(onTrial)
		if records := strings.Join(c.audit.Take(), "\n"); strings.Contains(records, "refused") {
			t.Errorf("the trial logs permitted calls:\n%.2000s", records)
		}
		testkit.Must(t, c.chargeFromReports())
		c.audit.Await(t, "audit: call would be refused")

		c.reload(strings.Replace(onTrial, "node_call_trial = true", "", 1))
		testkit.WantError(t, "reports charges after step 5", c.chargeFromReports(), mpreg.PermissionDenied, mpreg.ExecutedNo)
		c.wantSender("after step 5", "storefront")
	})
	session(t, guide.section(t, "5. Enforce it"))
}

// A securingCluster follows the guide while its nodes keep making permitted calls, none of which may fail.
type securingCluster struct {
	*mpregtest.Cluster
	t        *testing.T
	settings string   // of the nodes that start from now on, as the guide shows them for billing
	stops    []func() // end the calls of each node
	audit    testkit.Journal
	calls    atomic.Int64
}

func startSecuring(t *testing.T) *securingCluster {
	t.Helper()
	c := &securingCluster{t: t, settings: tutorialSettings}
	c.audit.All = true
	c.Cluster = mpregtest.NewCluster(t, len(guideServices), mpregtest.Latency(2*time.Millisecond),
		mpregtest.Config(c.configure), mpregtest.ServerOptions(c.options), mpregtest.Setup(registerBilling))
	for i := range guideServices {
		c.stops = append(c.stops, c.startService(i))
	}
	t.Cleanup(func() {
		for _, stop := range c.stops {
			stop()
		}
		t.Logf("%d calls", c.calls.Load())
	})
	return c
}

// setting returns the value of a variable for a node.
func (c *securingCluster) setting(node int, name string) string {
	for line := range strings.Lines(c.settings) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+"="); ok {
			return strings.Replace(value, "billing", guideServices[node], 1)
		}
	}
	return ""
}

func (c *securingCluster) configure(i int, cfg *mpreg.Config) {
	cfg.TLSCert = c.setting(i, "MPREG_TLS_CERT")
	cfg.TLSKey = c.setting(i, "MPREG_TLS_KEY")
	cfg.TLSCA = c.setting(i, "MPREG_TLS_CA")
	cfg.TLSClientCA = c.setting(i, "MPREG_TLS_CLIENT_CA")
	cfg.TokenFile = c.setting(i, "MPREG_TOKEN_FILE")
	cfg.StrictSecurity = c.setting(i, "MPREG_STRICT_SECURITY") == "true"
	for j, url := range cfg.Peers {
		cfg.Peers[j] = strings.Replace(url, "ws:", "wss:", 1)
	}
}

func (c *securingCluster) options(i int) []mpreg.ServerOption {
	options := []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}
	if name := c.setting(i, "MPREG_ACCESS"); name != "" {
		file, err := access.Open(name)
		testkit.Must(c.t, err)
		options = append(options, file.Options(c.audit.Logger())...)
	}
	return options
}

func registerBilling(i int, s *mpreg.Server) error {
	if guideServices[i] == "billing" {
		sender := func(ctx context.Context) string {
			testkit.Pass(50 * time.Millisecond) // so that every restart finds calls in progress
			return mpreg.InfoFromContext(ctx).Sender
		}
		s.MustRegister("charge", sender)
		s.MustRegister("invoice.list", sender)
	}
	return nil
}

// startService has a node call what its service may.
func (c *securingCluster) startService(node int) (stop func()) {
	function := "invoice.list"
	if guideServices[node] == "storefront" {
		function = "charge"
	}
	return c.keepCalling(guideServices[node], c.Node(node).Server().Client(), function)
}

// startOps has a client with the certificate of ops call through any node.
func (c *securingCluster) startOps(opts ...mpreg.ClientOption) (stop func()) {
	certificate, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: "ops.pem", Key: "ops-key.pem", CA: "ca.pem"})
	testkit.Must(c.t, err)
	client := c.Client(append(opts, certificate, mpreg.WithLogger(testkit.Quiet))...)
	stopCalls := c.keepCalling("ops", client, "invoice.list")
	return func() {
		stopCalls()
		client.Close()
	}
}

func (c *securingCluster) keepCalling(caller string, client *mpreg.Client, function string) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !stopped.Load() {
			c.calls.Add(1)
			if _, err := client.Call(context.Background(), function); err != nil {
				c.t.Errorf("%s calls %s: got %v, want success", caller, function, err)
				return
			}
		}
	})
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

// restartAll restarts the nodes with new settings, one at a time.
func (c *securingCluster) restartAll(settings string) {
	c.settings = settings
	for i, node := range c.Nodes() {
		c.stops[i]() // as a service stops its own work before its node
		testkit.Must(c.t, node.Stop())
		node.Restart()
		c.stops[i] = c.startService(i)
		testkit.Pass(3 * time.Second)
	}
}

// reload replaces the access file, and waits until the nodes have checked all their connections against it.
func (c *securingCluster) reload(text string) {
	const name = "access.toml"
	testkit.Must(c.t, os.WriteFile(name+".new", []byte(text), 0o600))
	testkit.Must(c.t, atomicfile.Rename(name+".new", name))
	testkit.Pass(35 * time.Second)
}

func (c *securingCluster) wantSender(when, want string) {
	c.t.Helper()
	if got, err := mpreg.Call[string](c.t.Context(), c.Node(0).Server().Client(), "charge"); err != nil || got != want {
		c.t.Errorf("storefront charges %s: got the sender %q and %v, want %q", when, got, err, want)
	}
}

func (c *securingCluster) chargeFromReports() error {
	_, err := c.Node(2).Server().Client().Call(c.t.Context(), "charge")
	return err
}
