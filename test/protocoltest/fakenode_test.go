package protocoltest_test

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// serveFakeNode serves on l until the test ends and delivers a rawPeer for each accepted link.
func serveFakeNode(t testing.TB, l net.Listener) <-chan *rawPeer {
	t.Helper()
	dialed, over := make(chan *rawPeer), make(chan struct{})
	upgrader := websocket.Upgrader{Subprotocols: []string{wire.Subprotocol}}
	server := &http.Server{ReadHeaderTimeout: testkit.Patience, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ws, err := upgrader.Upgrade(w, r, nil)
		if err != nil {
			return // the dialing end gave up
		}
		select {
		case dialed <- &rawPeer{t: t, ws: ws, lastID: 1 << 40}:
			<-over
		case <-over:
		}
		_ = ws.Close()
	})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.Serve(l) // it always returns an error
	}()
	t.Cleanup(func() {
		close(over)
		_ = server.Close()
		<-ended
	})
	return dialed
}

// clientOf returns a Go client and the fake node it is connected to, which has sent h as
// its HELLO.
func clientOf(t testing.TB, h *wire.Hello, opts ...mpreg.ClientOption) (*mpreg.Client, *rawPeer) {
	t.Helper()
	l, url := testkit.Listen(t)
	dialed := serveFakeNode(t, l)
	c := nodetest.Connect(t, url, opts...)
	ready := testkit.Later(func() (struct{}, error) { return struct{}{}, c.Ready(t.Context()) })
	p := testkit.Within(t, "the client dials", dialed)
	t.Cleanup(func() { _ = p.ws.Close() }) // so that the client does not wait for a goodbye
	p.hello()
	p.send(helloFrame(t, h))
	testkit.Must(t, testkit.Within(t, "the client is ready", ready).Err)
	return c, p
}

// clientOfFakeNodes returns a client configured with the URLs of several fake nodes.
func clientOfFakeNodes(t *testing.T, hosts ...string) (c *mpreg.Client, dialed map[string]<-chan *rawPeer) {
	t.Helper()
	m := testkit.NewNetwork(hosts...)
	dialed = make(map[string]<-chan *rawPeer)
	var urls []string
	for _, host := range hosts {
		dialed[host] = serveFakeNode(t, m[host])
		urls = append(urls, "ws://"+host)
	}
	return nodetest.Connect(t, strings.Join(urls, ","), mpreg.WithDialer(m.Dial)), dialed
}

// welcome accepts the link of a client that dials a node.
func welcome(t *testing.T, dialed <-chan *rawPeer, id string) *rawPeer {
	t.Helper()
	p := <-dialed
	p.hello()
	p.send(helloFrame(t, nodeHello(id, 1)))
	return p
}
