package testkit

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// A Proxy forwards loopback TCP connections to a node, so that a test can break them.
type Proxy struct {
	URL string // like the node's, with the proxy's port

	listener net.Listener
	target   atomic.Pointer[string]
	frozen   atomic.Bool
	resumed  atomic.Pointer[context.Context] // done unless the proxy is paused
	running  sync.WaitGroup

	mu     sync.Mutex
	conns  map[net.Conn]net.Conn // from the client's side to the node's
	closed bool
}

// NewProxy starts a proxy for the node at url. It is closed when the test ends.
func NewProxy(t testing.TB, url string) *Proxy {
	t.Helper()
	scheme, _, _ := strings.Cut(url, "://")
	listener, _ := Listen(t)
	p := &Proxy{URL: scheme + "://" + listener.Addr().String(), listener: listener, conns: map[net.Conn]net.Conn{}}
	p.Redirect(url)
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.serve(client) })
		}
	})
	t.Cleanup(p.Close)
	return p
}

// Redirect forwards new connections to the node at url, as a load balancer would.
func (p *Proxy) Redirect(url string) {
	_, target, _ := strings.Cut(url, "://")
	p.target.Store(&target)
}

// Freeze discards all data from now on and keeps connections open, like a node that is suspended.
func (p *Proxy) Freeze() { p.frozen.Store(true) }

// Pause holds back all data until resume is called, like a network with a short outage. Call resume before Close.
func (p *Proxy) Pause() (resume func()) {
	resumed, resume := context.WithCancel(context.Background())
	p.resumed.Store(&resumed)
	return resume
}

// Reset aborts all current connections with a TCP reset, and returns their number.
func (p *Proxy) Reset() int {
	p.mu.Lock()
	conns := p.conns
	p.conns = map[net.Conn]net.Conn{}
	p.mu.Unlock()
	for client, node := range conns {
		abort(client)
		abort(node)
	}
	return len(conns)
}

// Close resets all connections and refuses new ones.
func (p *Proxy) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.listener.Close()
	p.Reset()
	p.running.Wait()
}

func (p *Proxy) serve(client net.Conn) {
	defer client.Close()
	node, err := new(net.Dialer).DialContext(context.Background(), "tcp", *p.target.Load())
	if err != nil {
		return
	}
	defer node.Close()

	p.mu.Lock()
	closed := p.closed
	p.conns[client] = node
	p.mu.Unlock()
	if !closed {
		var upstream sync.WaitGroup
		upstream.Go(func() { p.forward(node, client) })
		p.forward(client, node)
		upstream.Wait()
	}
	p.mu.Lock()
	delete(p.conns, client)
	p.mu.Unlock()
}

// forward copies one direction, and passes its end on.
func (p *Proxy) forward(to, from net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if resumed := p.resumed.Load(); resumed != nil {
			<-(*resumed).Done()
		}
		if !p.frozen.Load() {
			_, _ = to.Write(buffer[:n]) // the other direction notices a broken connection
		}
		if err != nil {
			break
		}
	}
	if tcp, ok := to.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
}

func abort(conn net.Conn) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}
