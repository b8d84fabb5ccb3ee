package mpregtest

import (
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// network connects hosts by name, in memory.
type network struct {
	latency time.Duration // of each connection, one way
	traffic traffic

	mu         sync.Mutex         // also guards some fields of host; never held while waiting
	hosts      map[string]*host   // the latest host with each name
	ends       map[*conn]struct{} // all open connection ends
	port       int                // the last ephemeral port assigned
	cuts       map[route]struct{} // the blocked routes
	stuckSizes map[route]int      // the size of a write that gets a connection stuck; see stuck.go
	changed    chan struct{}      // closed when blocked dials should retry
}

// route is the direction from one host to another. It uses names so that a cut survives a
// restart.
type route struct{ from, to string }

// firstPort is the first ephemeral port. It is in the usual range so that logs do not make it
// look like a listening port.
const firstPort = 49152

func newNetwork(latency time.Duration) *network {
	return &network{
		latency: latency,
		hosts:   make(map[string]*host), ends: make(map[*conn]struct{}),
		port: firstPort - 1, changed: make(chan struct{}),
	}
}

// join adds a host. Any earlier host with the same name is thawed and becomes unreachable.
func (n *network) join(name string) *host {
	h := &host{
		network: n, name: name,
		conns: make(map[*conn]struct{}),
		queue: make(chan *conn, backlog), ended: make(chan struct{}),
	}
	n.change(func() {
		if former := n.hosts[name]; former != nil {
			former.frozen = false
		}
		n.hosts[name] = h
	})
	return h
}

// connect opens a connection between two hosts and queues its far end for Accept. If traffic is
// held, it instead returns a channel that is closed when the caller should retry.
func (n *network) connect(from *host, address string) (c *conn, again <-chan struct{}, err error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	to, known := n.hosts[name]
	switch {
	case from.dead:
		return nil, nil, syscall.ENETUNREACH
	case from.frozen, known && !n.links(from, to):
		return nil, n.changed, nil
	case !known:
		return nil, nil, &net.DNSError{Err: "no such host in this cluster", Name: name, IsNotFound: true}
	case !to.listening, to.dead, len(to.queue) == backlog:
		return nil, nil, syscall.ECONNREFUSED
	}
	n.port++
	near, far := newConns(from, to, addr(net.JoinHostPort(from.name, strconv.Itoa(n.port))), addr(net.JoinHostPort(name, port)))
	for _, end := range []*conn{near, far} {
		end.host.conns[end], n.ends[end] = struct{}{}, struct{}{}
		end.out.setStuck(false, n.stuckSizes[end.route()])
	}
	to.queue <- far // cannot block: capacity was checked under mu
	return near, nil, nil
}

// change calls f with mu held, then applies the new topology to all connections and blocked
// dials.
func (n *network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for end := range n.ends {
		held, muted := !n.passes(end.host, end.peer), !n.passes(end.peer, end.host)
		end.out.hold(held, muted)
		end.in.hold(muted, held)
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// cut blocks exactly the given routes.
func (n *network) cut(routes map[route]struct{}) {
	n.change(func() { n.cuts = routes })
}

// hasFaults reports whether a route is blocked or a host is frozen.
func (n *network) hasFaults() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hosts {
		if h.frozen {
			return true
		}
	}
	return len(n.cuts) > 0 || len(n.stuckSizes) > 0
}

// passes reports whether one host's bytes reach the other; mu is held.
func (n *network) passes(from, to *host) bool {
	_, cut := n.cuts[route{from.name, to.name}]
	return !cut && !from.frozen && !to.frozen
}

// links reports whether two hosts can connect; mu is held.
func (n *network) links(a, b *host) bool { return n.passes(a, b) && n.passes(b, a) }

// noPart is the component number of a frozen host.
const noPart = -1

// parts returns the number of each host's connected component, or noPart.
func (n *network) parts(hosts []*host) []int {
	n.mu.Lock()
	defer n.mu.Unlock()
	parts := make([]int, len(hosts))
	var rest []int // the hosts that are in no part yet
	for i, h := range hosts {
		if parts[i] = noPart; !h.frozen {
			rest = append(rest, i)
		}
	}
	for part := 0; len(rest) > 0; part++ {
		reached := []int{rest[0]}
		rest = rest[1:]
		for len(reached) > 0 {
			i := reached[0]
			parts[i], reached = part, reached[1:]
			var others []int
			for _, k := range rest {
				if n.links(hosts[i], hosts[k]) {
					reached = append(reached, k)
				} else {
					others = append(others, k)
				}
			}
			rest = others
		}
	}
	return parts
}

// addr is an address on the network: a host name with an optional port.
type addr string

func (addr) Network() string  { return "memory" }
func (a addr) String() string { return string(a) }
