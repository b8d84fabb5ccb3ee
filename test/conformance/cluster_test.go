package conformance_test

import (
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus" //nolint:depguard // the secured profile has metrics

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregprom"
)

// The tokens of the secured profile. Each is also the name of its holder.
const (
	callerToken = "alice"
	workerToken = "worker"
	nodeToken   = "node"
)

// A cluster has the nodes and workers of one path. It stops when its test ends.
type cluster struct {
	path
	owner  *testing.T
	probes probes
	nodes  []*node
	entry  *node // the node that the caller contacts
	host   host  // where the functions run

	// In the secured profile only.
	ca         *testkit.CA
	cert, key  string
	accessFile *access.File
	accessPath string
	metrics    *prometheus.Registry // of the entry node
}

// settings apply to the entry node, in addition to those of the profile.
type settings struct {
	config   mpreg.Config
	options  []mpreg.ServerOption
	pausable bool // see network.pause
	ownTLS   bool // WithTLS and WithClientCAs replace the certificate files
	noToken  bool // the node joins by its certificate

	authenticator mpreg.Authenticator // replaces that of the access file
}

func startCluster(t *testing.T, p path, s settings) *cluster {
	c := startEntry(t, p, s)
	c.host = c.entry
	if p.executor != local {
		c.host = c.addHost()
	}
	return c
}

// startEntry starts a cluster that has only its entry node, and no host yet.
func startEntry(t *testing.T, p path, s settings) *cluster {
	c := &cluster{path: p, owner: t}
	if p.profile == secured {
		c.ca = testkit.NewCA(t)
		c.cert, c.key = c.ca.Issue("node")
		c.accessPath = filepath.Join(t.TempDir(), "access.toml")
		c.accessFile = writeAccessFile(t, p, c.accessPath)
	}
	c.entry = c.addNode(s, p.executor == local)
	if p.profile == secured {
		c.metrics = prometheus.NewRegistry()
		testkit.Must(t, mpregprom.Register(c.metrics, c.entry.Server))
	}
	return c
}

// addHost adds a worker or a node that provides the functions, whichever the executor calls for.
func (c *cluster) addHost() host {
	if c.executor == local || c.executor == remote {
		return c.addNode(settings{}, true)
	}
	return c.addWorker(c.endpoint(workerToken))
}

// addWorker connects a worker of the executor's kind.
func (c *cluster) addWorker(e endpoint) host {
	if c.workerScript != nil {
		return startSDKWorker(c.owner, c.workerScript, e, &c.probes)
	}
	return startWorker(c.owner, e, &c.probes)
}

func (c *cluster) addNode(s settings, withFunctions bool) *node {
	n := c.startNode(s, withFunctions)
	c.awaitCatalogs()
	return n
}

// startNode is like addNode, but does not wait for the node to join.
func (c *cluster) startNode(s settings, withFunctions bool) *node {
	cfg, opts := s.config, []mpreg.ServerOption(nil)
	cfg.Name = fmt.Sprint("node-", len(c.nodes))
	cfg.HandshakeTimeout, cfg.WriteTimeout = testkit.Patience, testkit.Patience // outlast stalls of the machine
	if c.entry != nil {
		cfg.Peers = []string{c.entry.URL()}
	}
	if c.profile == secured {
		cfg.TLSCert, cfg.TLSKey, cfg.TLSCA = c.cert, c.key, c.ca.File
		opts = c.accessFile.Options(testkit.Quiet)
		if s.authenticator != nil {
			opts[0] = mpreg.WithAuthenticator(s.authenticator)
		}
		if !s.noToken {
			opts = append(opts, mpreg.WithToken(nodeToken))
		}
	}
	if s.ownTLS {
		config := c.presenting(cfg.TLSCert, cfg.TLSKey)
		config.ClientAuth = tls.RequestClientCert
		cfg.TLSCert, cfg.TLSKey, cfg.TLSCA = "", "", ""
		opts = append(opts, mpreg.WithTLS(config), mpreg.WithClientCAs(config.RootCAs))
	}
	n := newNode(c.owner, cfg, append(opts, s.options...))
	n.network.pausable = s.pausable
	if withFunctions {
		n.register(c.owner, &c.probes)
	}
	if withFunctions && c.caller.name == stubsCaller {
		n.registerMethods(&c.probes)
	}
	n.serve(c.owner)
	c.nodes = append(c.nodes, n)
	return n
}

// presenting returns a configuration that trusts the cluster's CA, and has the certificate in the named files.
func (c *cluster) presenting(cert, key string) *tls.Config {
	pair, err := tls.LoadX509KeyPair(cert, key)
	testkit.Must(c.owner, err)
	config := c.ca.Trusted()
	config.Certificates = []tls.Certificate{pair}
	return config
}

// awaitCatalogs waits until every node knows the functions of all others.
func (c *cluster) awaitCatalogs() {
	var servers []*mpreg.Server
	for _, n := range c.nodes {
		servers = append(servers, n.Server)
	}
	nodetest.Acquainted(c.owner, servers...)
}

// executingNode returns the node that runs the functions, or that their worker is connected to.
func (c *cluster) executingNode() *node {
	if n, ok := c.host.(*node); ok {
		return n
	}
	return c.entry
}

// endpoint returns the way to the entry node.
func (c *cluster) endpoint(token string) endpoint {
	e := endpoint{urls: []string{c.entry.URL()}, node: c.entry.Server, callerScript: c.callerScript}
	if c.profile == secured {
		e.token, e.caFile, e.tls = token, c.ca.File, c.ca.Trusted()
	}
	return e
}

// writeAccessFile allows the caller every function except "forbidden", one that does not exist,
// mpreg.describe, and those that scenarios add to their own clusters.
func writeAccessFile(t *testing.T, p path, name string) *access.File {
	allowed := functions(nil, nil)
	delete(allowed, "forbidden")
	for _, name := range []string{"missing", "mpreg.describe", "payroll", "report", "editor.*", "parcels.*", "rates.*", "parcels.List", "rates.Quote"} {
		allowed[name] = function{}
	}
	for _, name := range slices.Collect(maps.Keys(allowed)) {
		allowed[p.nameOf(name)] = function{}
	}
	var text []byte
	for token, rights := range map[string]string{
		callerToken: "certificate = 'CN=holder'\ncall = " + string(encode(slices.Collect(maps.Keys(allowed)))),
		workerToken: "offer = true",
		nodeToken:   "node = true",
	} {
		text = fmt.Appendf(text, "[[caller]]\nname = %q\n%s%s\n", token, tokenLine(token), rights)
	}
	testkit.Must(t, os.WriteFile(name, text, 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)
	return file
}
