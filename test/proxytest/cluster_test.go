package proxytest_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"iter"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const token = "the-token-of-the-proxy-test"

// cluster is three nodes with TLS and a token.
type cluster struct {
	ca     *testkit.CA
	nodes  []*node
	ledger ledger
}

// node keeps its name and address when it restarts.
type node struct {
	name, address string
	config        mpreg.Config

	// Replaced by each start.
	server      *mpreg.Server
	log         *testkit.Journal
	shutDown    func()        // begins the lame-duck period
	endLameDuck func()        // begins the drain
	wait        func() error  // for Serve
	release     chan struct{} // closing it lets the calls of hold return
}

// stop stops the node without a lame-duck period. It may be called again.
func (n *node) stop() error {
	n.endLameDuck()
	n.shutDown()
	return n.wait()
}

// ledger counts the executions of each call on all nodes.
type ledger struct {
	mu   sync.Mutex
	runs map[string]int
}

func (l *ledger) record(id string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.runs[id]++
	return id
}

func (l *ledger) count(id string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.runs[id]
}

func startCluster(t *testing.T, cfg mpreg.Config) *cluster {
	t.Helper()
	c := &cluster{ca: testkit.NewCA(t), ledger: ledger{runs: make(map[string]int)}}
	cfg.TLSCert, cfg.TLSKey = c.ca.Issue("mpreg.internal")
	cfg.TLSCA, cfg.TokenFile = c.ca.File, write(t, t.TempDir(), "token", token)
	for _, name := range []string{"a", "b", "c"} {
		n := &node{name: name, address: "127.0.0.1:" + testkit.FreePort(t)}
		c.nodes, cfg.Peers = append(c.nodes, n), append(cfg.Peers, "wss://"+n.address)
	}
	for _, n := range c.nodes {
		n.config = cfg
		n.config.Name = n.name
		n.config.Port, _ = strconv.Atoi(n.address[len("127.0.0.1:"):])
		c.start(t, n)
		t.Cleanup(func() { testkit.Must(t, n.stop()) })
	}
	c.awaitMembers(t)
	return c
}

// awaitMembers waits until each node knows the functions of all. It may still list their predecessors.
func (c *cluster) awaitMembers(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		for _, other := range c.nodes {
			testkit.Eventually(t, n.name+" knows "+other.name, func() bool {
				return slices.ContainsFunc(n.server.Members(), func(m mpreg.Member) bool {
					return m.ID == other.server.ID() && reflect.DeepEqual(m.Functions, other.server.Functions())
				})
			})
		}
	}
}

func (c *cluster) start(t *testing.T, n *node) {
	t.Helper()
	n.log, n.release = &testkit.Journal{All: true}, make(chan struct{})
	s := nodetest.NewServer(t, n.config, mpreg.WithLogger(n.log.Logger()))
	c.register(s, n.release)
	s.HandlePublic("/id", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, s.ID()) }))
	s.HandlePublic("/crash/{id}", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		c.ledger.record(r.PathValue("id"))
		panic(http.ErrAbortHandler) // like a node that dies before it responds
	}))
	lameDuck, endLameDuck := context.WithCancel(context.Background())
	serving, shutDown := context.WithCancel(nodestate.WithLameDuckEnd(context.Background(), lameDuck.Done()))
	served := make(chan error, 1)
	go func() { served <- s.Serve(serving) }()
	n.server, n.shutDown, n.endLameDuck = s, shutDown, endLameDuck
	n.wait = sync.OnceValue(func() error { return <-served })
	if err := s.Ready(t.Context()); err != nil {
		t.Fatalf("%s is not ready: %v; Serve: %v", n.name, err, n.stop())
	}
}

// register adds the functions. None is idempotent.
func (c *cluster) register(s *mpreg.Server, release <-chan struct{}) {
	s.MustRegister("record", c.ledger.record)
	s.MustRegister("header", func(ctx context.Context, name string) string { return mpreg.InfoFromContext(ctx).Headers[name] })
	s.MustRegister("hold", func(ctx context.Context, id string) (string, error) {
		c.ledger.record(id)
		select {
		case <-release:
			return id, nil
		case <-ctx.Done():
			c.ledger.record(id + " canceled")
			return "", ctx.Err()
		}
	})
	s.MustRegister("fail", func(id string) error {
		return mpreg.Errorf(mpreg.Unavailable, "%s has run", c.ledger.record(id))
	})
	s.MustRegister("greet", func(ctx context.Context, id string) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			if yield("hello", nil) {
				<-ctx.Done()
			}
			c.ledger.record(id)
		}
	})
	s.MustRegister("digest", func(id string, r io.Reader) (string, error) {
		c.ledger.record(id)
		hash := sha256.New()
		_, err := io.Copy(hash, r)
		return fmt.Sprintf("%x", hash.Sum(nil)), err
	})
}
