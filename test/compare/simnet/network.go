// Package simnet is an in-memory network for fake time, with latency, bandwidth, jitter and outages.
//
// Unlike the network of mpregtest, it has TCP's retransmission backoff. An open connection therefore stays silent for up to
// twice as long as an outage lasts, while a new one connects sooner. It is also the same for every version of mpreg.
package simnet

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"
)

// A Path describes one direction between two hosts. The zero value delivers everything at once.
type Path struct {
	Latency time.Duration
	Jitter  time.Duration // the most that is added to the latency of a write
	Rate    int           // in bytes per second, shared by all connections; 0 means no limit

	// Down drops all packets. A sender retransmits with a backoff, and so notices the end of an outage late.
	Down bool

	// Held keeps all packets, and delivers them as soon as it is cleared, as when a paused process resumes.
	Held bool
}

// A route is a Path and its use.
type route struct {
	Path
	busyUntil time.Time // when the bytes that were sent before have left
}

// A Network connects hosts by name. It is safe for concurrent use.
type Network struct {
	initial Path

	// One lock guards all hosts and connections too. Nothing waits while it is held, because that would stop fake time.
	mu      sync.Mutex
	routes  map[[2]string]*route
	hosts   map[string]*Host
	pipes   map[*pipe]bool
	changed chan struct{} // closed and replaced when a path changes
	bytes   int64
}

// New returns a network in which every path is initially like p.
func New(p Path) *Network {
	return &Network{
		initial: p,
		routes:  make(map[[2]string]*route),
		hosts:   make(map[string]*Host),
		pipes:   make(map[*pipe]bool),
		changed: make(chan struct{}),
	}
}

// route needs n.mu.
func (n *Network) route(from, to string) *route {
	r := n.routes[[2]string{from, to}]
	if r == nil {
		r = &route{Path: n.initial}
		n.routes[[2]string{from, to}] = r
	}
	return r
}

// Change applies a change to the paths from each of some hosts to each of others.
func (n *Network) Change(from, to []string, change func(*Path)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range from {
		for _, b := range to {
			change(&n.route(a, b).Path)
		}
	}
	for p := range n.pipes {
		p.send()
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// Stick makes the connections that are open between two groups of hosts lose all further packets, as when a firewall has
// forgotten them. New connections work.
func (n *Network) Stick(some, others []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.pipes {
		p.stuck = p.stuck || p.connects(some, others)
	}
}

// Reset breaks the connections that are open between two groups of hosts.
func (n *Network) Reset(some, others []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p := range n.pipes {
		if p.connects(some, others) {
			p.reset()
		}
	}
}

// Bytes returns how many bytes have been written to all connections.
func (n *Network) Bytes() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bytes
}

// backlog limits the connections that wait to be accepted. Further ones are refused.
const backlog = 4096

// A Host is one process on the network, and its listener.
type Host struct {
	network  *Network
	name     string
	incoming chan net.Conn
	closed   chan struct{}

	listening, crashed bool // guarded by network.mu
}

// Join adds a host that is listening. It takes the place of an earlier one with that name.
func (n *Network) Join(name string) *Host {
	h := &Host{network: n, name: name, incoming: make(chan net.Conn, backlog), closed: make(chan struct{}), listening: true}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[name] = h
	return h
}

// Accept implements [net.Listener].
func (h *Host) Accept() (net.Conn, error) {
	select {
	case c := <-h.incoming:
		return c, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Addr implements [net.Listener].
func (h *Host) Addr() net.Addr { return addr(h.name) }

// Close implements [net.Listener]. It closes the connections that have not been accepted.
func (h *Host) Close() error {
	h.network.mu.Lock()
	if h.listening {
		h.listening = false
		close(h.closed)
	}
	h.network.mu.Unlock()
	for {
		select {
		case c := <-h.incoming:
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Crash breaks all connections of the host at both ends. The host can then neither dial nor accept.
func (h *Host) Crash() {
	h.network.mu.Lock()
	h.crashed = true
	for p := range h.network.pipes {
		if p.from == h || p.to == h {
			p.reset()
		}
	}
	h.network.mu.Unlock()
	_ = h.Close()
}

// Dial connects to another host, like [net.Dialer.DialContext]. It ignores the port.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(address)
	if err == nil {
		err = h.handshake(ctx, name)
	}
	var c net.Conn
	if err == nil {
		c, err = h.connect(name)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: addr(address), Err: err}
	}
	return c, nil
}

// linearSYNs is how often Linux repeats a lost SYN after one second, before it begins to double that time.
const linearSYNs = 4

// handshake waits for one round trip that succeeds.
func (h *Host) handshake(ctx context.Context, name string) error {
	n := h.network
	for lost := 0; ctx.Err() == nil; {
		n.mu.Lock()
		there, back, changed := n.route(h.name, name).Path, n.route(name, h.name).Path, n.changed
		n.mu.Unlock()
		switch {
		case there.Down || back.Down:
			wait(ctx, time.Second<<max(0, lost-linearSYNs))
			lost++
		case there.Held || back.Held:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		default:
			wait(ctx, there.Latency+back.Latency)
			return ctx.Err()
		}
	}
	return ctx.Err()
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

func (h *Host) connect(name string) (net.Conn, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	peer := n.hosts[name]
	if h.crashed || peer == nil || !peer.listening || len(peer.incoming) == backlog {
		return nil, syscall.ECONNREFUSED
	}
	there, back := n.newPipe(h, peer), n.newPipe(peer, h)
	peer.incoming <- &conn{in: there, out: back}
	return &conn{in: back, out: there}, nil
}

// An addr is a host's name. A listener's has no port, because a node derives its URL from it.
type addr string

func (addr) Network() string  { return "simnet" }
func (a addr) String() string { return string(a) }
