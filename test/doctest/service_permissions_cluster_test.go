package doctest_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/atomicfile"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A securingCluster follows the guide while its nodes keep making permitted calls, none of which may fail. It has its own
// network, because mpregtest cannot mount a node.
type securingCluster struct {
	t        *testing.T
	settings string // of the nodes that start from now on, as the guide shows them for billing
	nodes    []*securingNode
	audit    testkit.Journal
	calls    atomic.Int64

	mu      sync.Mutex
	network testkit.Network // replaced when a node restarts
}

type securingNode struct {
	*mpreg.Server
	stop func()
}

// mountedNode is a replica of billing.
const mountedNode = 4

func startSecuring(t *testing.T) *securingCluster {
	t.Helper()
	c := &securingCluster{t: t, settings: tutorialSettings, network: testkit.NewNetwork()}
	c.audit.All = true
	for i := range guideServices {
		c.nodes = append(c.nodes, c.start(i))
	}
	testkit.Pass(15 * time.Second)
	for i := range c.nodes {
		c.startService(i)
	}
	t.Cleanup(func() {
		for _, n := range c.nodes { // billing is last
			n.stop()
		}
		t.Logf("%d calls", c.calls.Load())
	})
	return c
}

func guideHost(node int) string { return fmt.Sprint("node-", node) }

func guideURLs() (urls []string) {
	for i := range guideServices {
		urls = append(urls, "wss://"+guideHost(i)+":1")
	}
	urls[mountedNode] += "/rpc"
	return urls
}

func (c *securingCluster) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c.mu.Lock()
	hosts := c.network
	c.mu.Unlock()
	return hosts.Dial(ctx, network, addr)
}

func (c *securingCluster) listen(node int) net.Listener {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.network = maps.Clone(c.network)
	maps.Copy(c.network, testkit.NewNetwork(guideHost(node)))
	return c.network[guideHost(node)]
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

// start runs a node with the current settings.
func (c *securingCluster) start(i int) *securingNode {
	cfg := mpreg.Config{
		Name:           fmt.Sprint(guideServices[i], "-", i%2+1),
		Peers:          guideURLs(),
		AdvertisedURLs: guideURLs()[i : i+1],
		TLSCert:        c.setting(i, "MPREG_TLS_CERT"),
		TLSKey:         c.setting(i, "MPREG_TLS_KEY"),
		TLSCA:          c.setting(i, "MPREG_TLS_CA"),
		TLSClientCA:    c.setting(i, "MPREG_TLS_CLIENT_CA"),
		TokenFile:      c.setting(i, "MPREG_TOKEN_FILE"),
	}
	listener := c.listen(i)
	place := mpreg.WithListener(listener)
	if i == mountedNode {
		place = mpreg.WithMount(guideURLs()[i])
	}
	options := []mpreg.ServerOption{place, mpreg.WithDialer(c.dial), mpreg.WithLogger(testkit.Quiet)}
	if name := c.setting(i, "MPREG_ACCESS"); name != "" {
		file, err := access.Open(name)
		testkit.Must(c.t, err)
		options = append(options, file.Options(c.audit.Logger())...)
	}
	server, err := mpreg.NewServer(cfg, options...)
	testkit.Must(c.t, err)
	if guideServices[i] == "billing" {
		sender := func(ctx context.Context) string {
			testkit.Pass(50 * time.Millisecond) // so that every restart finds calls in progress
			return mpreg.InfoFromContext(ctx).Sender
		}
		server.MustRegister("charge", sender)
		server.MustRegister("invoice.list", sender)
	}
	var hosting sync.WaitGroup
	if i == mountedNode {
		mux := http.NewServeMux()
		mux.Handle("/rpc", server.HTTP())
		hosting.Go(func() { _ = serveHost(&cfg, mux, listener) })
	}
	stop := runUntilStopped(server)
	return &securingNode{server, func() {
		stop()
		listener.Close()
		hosting.Wait()
	}}
}

// startService has a node call what its service may.
func (c *securingCluster) startService(node int) {
	function := "invoice.list"
	if guideServices[node] == "storefront" {
		function = "charge"
	}
	n := c.nodes[node]
	stopCalls, stopNode := c.keepCalling(n.Name(), n.Client(), function), n.stop
	n.stop = func() {
		stopCalls() // as a service stops its own work before its node
		stopNode()
	}
}

// startOps has a client with the certificate of ops call through any node.
func (c *securingCluster) startOps(opts ...mpreg.ClientOption) (stop func()) {
	certificate, err := mpreg.TLSFromFiles(mpreg.TLSFiles{Cert: "ops.pem", Key: "ops-key.pem", CA: "ca.pem"})
	testkit.Must(c.t, err)
	client := mpreg.NewClient(strings.Join(guideURLs(), ","), append(opts, certificate, mpreg.WithDialer(c.dial), mpreg.WithLogger(testkit.Quiet))...)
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
	for i, n := range c.nodes {
		n.stop()
		c.nodes[i] = c.start(i)
		c.startService(i)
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

// wantSender has storefront charge at each replica of billing.
func (c *securingCluster) wantSender(when, want string) {
	c.t.Helper()
	for _, provider := range c.nodes[mountedNode:] {
		got, err := mpreg.Call[string](c.t.Context(), c.nodes[0].Client().With(mpreg.OnNode(provider.Name())), "charge")
		if err != nil || got != want {
			c.t.Errorf("storefront charges at %s %s: got the sender %q and %v, want %q", provider.Name(), when, got, err, want)
		}
	}
}

func (c *securingCluster) chargeFromReports() error {
	_, err := c.nodes[2].Client().With(mpreg.OnNode(c.nodes[mountedNode].Name())).Call(c.t.Context(), "charge")
	return err
}
