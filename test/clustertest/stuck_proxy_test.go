package clustertest_test

import (
	"bufio"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// A pongProxy ends each websocket and opens another, so it responds to pings itself.
type pongProxy struct {
	cluster *mpregtest.Cluster
	dials   atomic.Int64
	hung    atomic.Int64 // no message passes on the connections up to this number
	serving sync.WaitGroup
}

// hijackable lets the websocket library take over a connection without an HTTP server.
type hijackable struct {
	http.ResponseWriter
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), bufio.NewWriter(h.conn)), nil
}

func (p *pongProxy) dial(_ context.Context, _, addr string) (net.Conn, error) {
	near, far := net.Pipe()
	number := p.dials.Add(1)
	p.serving.Go(func() {
		defer far.Close()
		r, err := http.ReadRequest(bufio.NewReader(far))
		if err != nil {
			return
		}
		dialer := websocket.Dialer{NetDialContext: p.cluster.Dial, Subprotocols: websocket.Subprotocols(r)}
		back, _, err := dialer.Dial("ws://"+addr, nil)
		if err != nil {
			return
		}
		defer back.Close()
		upgrader := websocket.Upgrader{Subprotocols: []string{back.Subprotocol()}}
		front, err := upgrader.Upgrade(hijackable{httptest.NewRecorder(), far}, r, nil)
		if err != nil {
			return
		}
		p.serving.Go(func() { p.pass(back, front, number) })
		p.pass(front, back, number)
	})
	return near, nil
}

func (p *pongProxy) pass(from, to *websocket.Conn, number int64) {
	for {
		kind, message, err := from.ReadMessage()
		if err == nil && number > p.hung.Load() {
			err = to.WriteMessage(kind, message)
		}
		if err != nil {
			return
		}
	}
}

// TestProxysPongsDoNotHideAStuckConnection lets the open connections hang behind a proxy, while new ones work.
func TestProxysPongsDoNotHideAStuckConnection(t *testing.T) {
	inBubble(t, "idempotent call", func(t *testing.T) {
		proxy := &pongProxy{cluster: mpregtest.NewCluster(t, 1, withoutLogs)}
		t.Cleanup(proxy.serving.Wait)
		proxy.cluster.Node(0).Server().MustRegister("f", mpreg.Func(func() {}, mpreg.Idempotent()))
		var listener deafListener
		listener.closed, listener.close = context.WithCancel(context.Background())
		s, err := mpreg.NewServer(mpreg.Config{Peers: []string{proxy.cluster.Node(0).URL()}, Unreachable: true},
			mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WithDialer(proxy.dial), mpreg.WithListener(listener))
		testkit.Must(t, err)
		proxy.serving.Go(func() { _ = s.Serve(t.Context()) })
		testkit.Pass(10 * time.Second)
		proxy.hung.Store(proxy.dials.Load())
		_, err = s.Client().With(mpreg.Timeout(10*time.Second)).Call(t.Context(), "f")
		testkit.Must(t, err)
	})
}
