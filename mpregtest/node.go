package mpregtest

import (
	"context"
	"sync"

	"github.com/mpreg/mpreg"
)

// Node is one node of a [Cluster]: a name and an address. Each start gives it a
// new Server. Its methods may be called concurrently, also by functions of the
// cluster unless their comments say otherwise.
type Node struct {
	cluster *Cluster
	index   int
	host    string // its name on the network

	mu      sync.Mutex
	url     string
	process *process // the latest one
	running bool     // it was neither stopped nor killed
}

// Server returns the node's Server. After a [Node.Restart] that is a new one:
// it has what [Setup] registers, but nothing that was registered on the old one
// otherwise.
func (n *Node) Server() *mpreg.Server {
	p, _ := n.current()
	return p.server
}

// Name returns the node's name: node-0 for the first, unless [Config] changed it.
func (n *Node) Name() string { return n.Server().Name() }

// URL returns the URL by which the node is reached, whether it runs or not: the
// Server.URL of the time when it last served.
func (n *Node) URL() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.url
}

// Client returns a new client that connects to this node only. It is closed
// when the test ends. The node's own client is Server().Client().
func (n *Node) Client(opts ...mpreg.ClientOption) *mpreg.Client {
	return n.cluster.client([]*Node{n}, opts)
}

// Kill ends the node as a crash does. When it returns, all connections of the
// node are broken at both ends, and bytes on their way are lost. The node can't
// be reached, reaches no other node, and logs no more. The contexts of its
// functions end. Only callers in the node itself see what these functions
// return.
//
// Kill does not wait for these functions, so a function may call it. Nor does
// it wait until the other nodes notice, as [Cluster.WaitConverged] does. The
// end of the test waits for the functions, for up to the node's
// Config.DrainTimeout.
//
// The other nodes notice the end of a frozen node as they do with any other.
// Behind a [Cluster.Partition] they notice it only when the network heals.
func (n *Node) Kill() {
	p, _ := n.end()
	p.output.close()
	p.host.cut()
	p.kill()
}

// Freeze has the node's host stand still, like a virtual machine that is
// paused: it neither sends nor receives. Its connections stay open, and the
// other ends are not told. Bytes in both directions are held until [Node.Thaw].
// Dials to the node, and its own dials, get no answer until their context ends
// or the node is thawed.
//
//	c.Node(1).Freeze()
//	c.WaitConverged() // the others take it for gone, after some seconds
//	c.Node(1).Thaw()
//	c.WaitConverged() // and find it again, the same Server as before
//
// The node goes on computing, and its timers go on. Freeze lasts until Thaw,
// Kill or Restart. It does nothing to a node that was killed.
func (n *Node) Freeze() { n.freeze(true) }

// Thaw ends a Freeze: bytes that were held arrive, and dials that wait get
// their answer. It does nothing to a node that is not frozen.
func (n *Node) Thaw() { n.freeze(false) }

func (n *Node) freeze(frozen bool) {
	p, _ := n.current()
	p.host.freeze(frozen)
}

// Stop drains the node, as the end of Serve's context does, and as SIGTERM does
// with the command mpreg serve. It returns what Serve returned: nil if all
// requests of the node were answered. If the node does not run, it returns nil
// at once. A function of the node must not call it, because the drain would
// wait for that function.
func (n *Node) Stop() error {
	p, was := n.end()
	if !was {
		return nil
	}
	p.stop()
	<-p.done
	return p.err
}

// Restart starts the node again after Kill or Stop: a new Server with the same
// name and address, and with what [Setup] registers. It returns when the node
// serves; the others may need a moment to find it, see [Cluster.WaitConverged].
// The node is no longer frozen. If the network is divided, the node is in the
// same part as before. The test fails at once if the node runs already or can't
// be made.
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

// end marks the node as no longer running, and reports whether it ran.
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

// create makes a Server that does not serve yet. From then on its address takes
// connections.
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

// ready waits until the node serves, and records its URL.
func (n *Node) ready() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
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
