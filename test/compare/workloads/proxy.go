package main

import (
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/test/compare/simnet"
)

// A proxy ends each websocket, and opens another to its node. So it answers pings itself, even if the node hangs.
type proxy struct {
	host    *simnet.Host
	backend string      // the name under which the node listens
	hangs   atomic.Bool // the node does: no message passes, and new connections fail
}

// addProxy gives the node's address to a proxy, which serves until the process ends.
func (n *node) addProxy() {
	n.proxy = &proxy{host: n.world.network.Join(n.name), backend: n.name + "-backend"}
	go http.Serve(n.proxy.host, n.proxy) //nolint:errcheck,gosec // the listener is in memory, and never fails
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.hangs.Load() {
		http.Error(w, "no response from the node", http.StatusGatewayTimeout)
		return
	}
	dialer := websocket.Dialer{NetDialContext: p.host.Dial, Subprotocols: websocket.Subprotocols(r)}
	back, _, err := dialer.DialContext(r.Context(), "ws://"+p.backend, nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	upgrader := websocket.Upgrader{Subprotocols: []string{back.Subprotocol()}}
	front, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		_ = back.Close()
		return
	}
	var passing sync.WaitGroup
	passing.Go(func() { p.pass(back, front) })
	p.pass(front, back)
	passing.Wait()
}

// pass copies messages. It drops those that arrive while the node hangs, and then closes the connection once the node is back.
func (p *proxy) pass(from, to *websocket.Conn) {
	lost := false
	for {
		kind, message, err := from.ReadMessage()
		if err == nil && p.hangs.Load() {
			lost = true
			continue
		}
		if err != nil || lost || to.WriteMessage(kind, message) != nil {
			break
		}
	}
	if !p.hangs.Load() { // a node that hangs closes nothing
		_ = from.Close()
		_ = to.Close()
	}
}
