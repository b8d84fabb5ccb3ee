package mpregtest

import (
	"context"
	"maps"
	"net"
	"slices"
)

// backlog limits the connections waiting to be accepted. Excess ones are refused.
const backlog = 1024

// host is a machine on the network, and its own net.Listener. A restarted node gets a new host.
type host struct {
	network *network
	name    string
	queue   chan *conn    // to be accepted; written under network.mu while listening
	ended   chan struct{} // closed when the host stops listening

	// Guarded by network.mu.
	listening bool
	dead      bool               // its connections are cut, and it cannot open new ones
	frozen    bool               // its traffic is held in both directions
	conns     map[*conn]struct{} // its open connection ends
}

// listen starts listening. Connections are queued until they are accepted.
func (h *host) listen() net.Listener {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.listening = true
	return h
}

// Accept implements net.Listener.
func (h *host) Accept() (net.Conn, error) {
	select {
	case c := <-h.queue:
		return c, nil
	case <-h.ended:
		return nil, &net.OpError{Op: "accept", Net: h.Addr().Network(), Addr: h.Addr(), Err: net.ErrClosed}
	}
}

// Close implements net.Listener. It breaks connections that were not accepted.
func (h *host) Close() error {
	if !h.unlisten() {
		return &net.OpError{Op: "close", Net: h.Addr().Network(), Addr: h.Addr(), Err: net.ErrClosed}
	}
	for {
		select {
		case c := <-h.queue:
			c.cut()
		default:
			return nil
		}
	}
}

func (h *host) unlisten() (was bool) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if was = h.listening; was {
		h.listening = false
		close(h.ended)
	}
	return was
}

// Addr implements net.Listener. The address has no port, because the node's URL is derived from
// it.
func (h *host) Addr() net.Addr { return addr(h.name) }

// dial is an mpreg.DialFunc.
func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := h.connect(ctx, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: addr(address), Err: err}
	}
	return c, nil
}

// connect waits for one round trip, and for as long as traffic between the hosts is held. It
// then succeeds or is refused.
func (h *host) connect(ctx context.Context, address string) (*conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if trip := 2 * h.network.latency; trip > 0 {
		passed, stop := after(trip)
		defer stop()
		select {
		case <-passed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for {
		c, again, err := h.network.connect(h, address)
		if again == nil {
			return c, err
		}
		select {
		case <-again:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// freeze holds or releases the host's traffic. A dead host cannot be frozen, because its peers
// must learn that its connections broke.
func (h *host) freeze(frozen bool) {
	h.network.change(func() { h.frozen = frozen && !h.dead })
}

// cut permanently breaks all connections of the host.
func (h *host) cut() {
	// Traffic is held until every connection is cut. Otherwise the dying node could notice the loss of one peer, and
	// report that peer as suspect to another.
	h.network.change(func() {
		h.dead = true // this also fails its pending dials
		h.frozen = true
	})
	for _, c := range h.open() {
		c.cut()
	}
	_ = h.Close() // it may already be closed
	h.freeze(false)
}

// open returns the host's open connection ends.
func (h *host) open() []*conn {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return slices.Collect(maps.Keys(h.conns))
}

// forget removes an end that was closed.
func (h *host) forget(c *conn) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	delete(h.conns, c)
	delete(h.network.ends, c)
}
