package httpapi

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/nodestate"
)

// closeIfStopping ends the connection with this response if the node is shutting down. That empties
// the pools of proxies without a race, whereas closing an idle connection may cut off a request.
func (h *Handler) closeIfStopping(w http.ResponseWriter) {
	if h.node.Reached(nodestate.LameDuck) {
		w.Header().Set("Connection", "close")
	}
}

// firstRequestGrace is how long after accepting a connection a stopping server waits for its first
// request. It is short because clients also open connections that they never use.
const firstRequestGrace = 250 * time.Millisecond

// intake is a listener that can stop without cutting off the connections that it has just accepted.
// Their clients could not tell whether a call ran.
type intake struct {
	net.Listener
	closed atomic.Bool

	mu      sync.Mutex
	pending map[net.Conn]arrival // no request has been read yet
}

type arrival struct {
	deadline time.Time
	done     chan struct{} // closed on the first request, or when the connection closes
}

func newIntake(l net.Listener) *intake {
	return &intake{Listener: l, pending: make(map[net.Conn]arrival)}
}

// Accept fails with [http.ErrServerClosed] after Close.
func (in *intake) Accept() (net.Conn, error) {
	c, err := in.Listener.Accept()
	if err != nil && in.closed.Load() {
		return nil, http.ErrServerClosed
	}
	return c, err
}

// Close closes the underlying listener, only once.
func (in *intake) Close() error {
	if in.closed.Swap(true) {
		return nil
	}
	return in.Listener.Close()
}

// track is an [http.Server.ConnState] hook.
func (in *intake) track(c net.Conn, state http.ConnState) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if state == http.StateNew {
		in.pending[c] = arrival{time.Now().Add(firstRequestGrace), make(chan struct{})}
	} else if a, ok := in.pending[c]; ok {
		delete(in.pending, c)
		close(a.done)
	}
}

// wait blocks until each accepted connection has sent a request or used up its grace period, or
// until ctx is done.
func (in *intake) wait(ctx context.Context) {
	in.mu.Lock()
	pending := slices.Collect(maps.Values(in.pending))
	in.mu.Unlock()
	for _, a := range pending {
		select {
		case <-a.done:
		case <-time.After(time.Until(a.deadline)):
		case <-ctx.Done():
			return
		}
	}
}
