package httpapi

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"time"
)

// idleTimeout is how long a connection stays open between requests. It exceeds the 600 s for which the most
// patient common load balancer pools one: if the node closed first, a call sent at that moment would fail.
const idleTimeout = 620 * time.Second

// maxIdleConns keeps callers that abandon their connections from using up the node's file descriptors.
// Beyond it, the connection that has been idle longest is closed.
const maxIdleConns = 10_000

// idleConns tracks the connections that are waiting for another request.
type idleConns struct {
	mu       sync.Mutex
	order    list.List // of net.Conn, oldest first
	elements map[net.Conn]*list.Element
}

// track records the state of c. It returns the connection to close if too many are idle, or nil.
func (i *idleConns) track(c net.Conn, state http.ConnState) (excess net.Conn) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.remove(c)
	if state != http.StateIdle {
		return nil
	}
	if i.elements == nil {
		i.elements = make(map[net.Conn]*list.Element)
	}
	i.elements[c] = i.order.PushBack(c)
	if i.order.Len() > maxIdleConns {
		excess, _ = i.order.Front().Value.(net.Conn)
		i.remove(excess)
	}
	return excess
}

func (i *idleConns) remove(c net.Conn) {
	if e := i.elements[c]; e != nil {
		i.order.Remove(e)
		delete(i.elements, c)
	}
}
