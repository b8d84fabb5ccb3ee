package httpapi

import (
	"net"
	"net/http"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/nodestate"
)

// closeIfStopping ends the connection with this response if the node is shutting down. That empties
// the pools of proxies without a race, whereas closing an idle connection may cut off a request.
func (h *Handler) closeIfStopping(w http.ResponseWriter) {
	if h.node.Reached(nodestate.LameDuck) {
		w.Header().Set("Connection", "close")
	}
}

// stoppableListener can be closed before its server, which would also cut off the connections that it has
// just accepted. Their clients could not tell whether a call ran.
type stoppableListener struct {
	net.Listener
	closed atomic.Bool
}

// Accept fails with [http.ErrServerClosed] after Close.
func (l *stoppableListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil && l.closed.Load() {
		return nil, http.ErrServerClosed
	}
	return c, err
}

// Close closes the underlying listener, only once.
func (l *stoppableListener) Close() error {
	if l.closed.Swap(true) {
		return nil
	}
	return l.Listener.Close()
}
