package mpregtest

import (
	"context"
	"sync"

	"github.com/mpreg/mpreg"
)

// A Node is one node of a [Cluster]. It keeps its name and address across restarts, but gets a
// new [mpreg.Server] each time. Unless noted otherwise, its methods are safe for concurrent
// use, including from registered functions.
type Node struct {
	cluster *Cluster
	index   int
	host    string // its name on the network

	mu      sync.Mutex
	url     string
	process *process // the latest one
	running bool     // it was neither stopped nor killed
}

// Server returns the node's current server. After [Node.Restart] it is a new one, with only the
// functions that [Setup] registers.
func (n *Node) Server() *mpreg.Server {
	p, _ := n.current()
	return p.server
}

// Name returns the node's name, such as node-0, or the name set with [Config].
func (n *Node) Name() string { return n.Server().Name() }

// URL returns the node's [mpreg.Server.URL] as of its last start, even if it is no longer
// running.
func (n *Node) URL() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.url
}

// Client returns a new client with only this node's URL. It is closed when the test ends. For
// an in-process client, use Server().Client().
func (n *Node) Client(opts ...mpreg.ClientOption) *mpreg.Client {
	return n.cluster.client([]*Node{n}, opts)
}

// Kill simulates a crash. When it returns, all the node's connections are broken at both ends,
// and bytes in transit are lost. The node can no longer send, receive or log. The contexts of
// its running functions are canceled, and only in-process callers see their results.
//
// Kill does not wait for those functions, so one of them may call it. The end of the test waits
// for them, for up to [mpreg.Config.DrainTimeout]. Use [Cluster.WaitConverged] to wait until
// the other nodes notice the crash.
//
// Other nodes notice the crash even if the node was frozen. Across a [Cluster.Partition], they
// notice it only after the network heals.
func (n *Node) Kill() {
	p, _ := n.end()
	p.output.close()
	p.host.cut()
	p.kill()
}

// Freeze pauses the node's network, as if its virtual machine were suspended. Its connections
// stay open without any notice to the peers, and bytes in both directions are held until
// [Node.Thaw]. Dials to and from the node block until it is thawed or their context is done.
//
//	c.Node(1).Freeze()
//	c.WaitConverged() // after several seconds, the others consider it dead
//	c.Node(1).Thaw()
//	c.WaitConverged() // the same Server has rejoined
//
// The node's goroutines and timers keep running. It stays frozen until Thaw, Kill or Restart.
// Freeze has no effect on a killed node.
func (n *Node) Freeze() { n.freeze(true) }

// Thaw undoes [Node.Freeze]: held bytes are delivered and blocked dials complete. It has no
// effect on a node that is not frozen.
func (n *Node) Thaw() { n.freeze(false) }

func (n *Node) freeze(frozen bool) {
	p, _ := n.current()
	p.host.freeze(frozen)
}

// Stop shuts the node down gracefully, like canceling the context of [mpreg.Server.Serve] or
// sending SIGTERM to mpreg serve. It returns the result of Serve, which is nil if all requests
// completed. If the node is not running, it returns nil immediately.
//
// The node's own functions must not call Stop, because the drain would wait for them.
func (n *Node) Stop() error {
	p, was := n.end()
	if !was {
		return nil
	}
	p.stop()
	<-p.done
	return p.err
}

// Restart starts the node again after [Node.Kill] or [Node.Stop], as a new server with the same
// name and address and the functions that [Setup] registers. The node is no longer frozen, but
// stays in its partition.
//
// Restart returns once the node is serving. Other nodes may need a moment to discover it; see
// [Cluster.WaitConverged]. Restart calls t.Fatal if the node is already running or cannot be
// created.
func (n *Node) Restart() {
	t := n.cluster.t
	t.Helper()
	if _, running := n.current(); running {
		t.Fatalf("mpregtest: cannot restart %s while it is running: call Stop or Kill first", n.host)
	}
	if err := n.create(); err != nil {
		t.Fatalf("mpregtest: restarting %s: %v", n.host, err)
	}
	n.serve()
	if err := n.ready(); err != nil {
		t.Fatalf("mpregtest: restarting %s: %v", n.host, err)
	}
}

func (n *Node) current() (p *process, running bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.process, n.running
}

// end marks the node as stopped and reports whether it was running.
func (n *Node) end() (p *process, was bool) {
	n.mu.Lock()
	p, was = n.process, n.running
	n.running = false
	n.mu.Unlock()
	if was {
		c := n.cluster
		c.mu.Lock()
		c.gone[p.server.ID()] = n.host
		c.mu.Unlock()
	}
	return p, was
}

// create creates a server that listens but is not yet serving.
func (n *Node) create() error {
	p, err := newProcess(n.cluster, n.index, n.host)
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = p
	return nil
}

func (n *Node) serve() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = true
	n.cluster.processes.Go(n.process.serve)
}

// ready waits until the node is serving and records its URL.
func (n *Node) ready() error {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	p, _ := n.current()
	if err := p.server.Ready(ctx); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.url = p.server.URL()
	return nil
}
