package rpc_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// maxMessage is the message limit of both endpoints.
const maxMessage = 4 * link.LargeMessage

// endpoint is one end of an in-memory link, with an Owner that records what it receives.
// Endpoints work only in a synctest bubble.
type endpoint struct {
	rpc.Owner // nil, so that an unexpected callback panics

	t         *testing.T
	peer      *rpc.Peer
	requests  chan uint64     // IDs of incoming requests
	events    chan string     // other callbacks and warnings
	onRequest func(id uint64) // if set, replaces requests and runs on the read loop
}

func (e *endpoint) Hello(h *wire.Hello) {
	if err := h.CheckVersion(); err != nil {
		e.peer.Reject(err)
		return
	}
	e.peer.Accept()
}

func (e *endpoint) Cancel(id uint64)                { e.events <- canceled(id) }
func (e *endpoint) Input(uint64) *rpc.InputReceiver { return nil }
func (e *endpoint) Credit(_, items, size uint64)    { e.events <- fmt.Sprint("credit ", items, size) }
func (e *endpoint) Release(t wire.Token)            { e.events <- fmt.Sprint("release ", t[0]) }
func (e *endpoint) Idle()                           { e.events <- "idle" }
func (e *endpoint) ActivityResumed()                { e.events <- "resumed" }

func (e *endpoint) Request(h wire.FrameHeader, _ []byte, _ bool) {
	if e.onRequest != nil {
		e.onRequest(h.ID)
		return
	}
	e.requests <- h.ID
}

func canceled(id uint64) string { return fmt.Sprint("cancel ", id) }

func newEndpoint(t *testing.T, l *link.Link) *endpoint {
	e := &endpoint{t: t, requests: make(chan uint64, 16), events: make(chan string, 16)}
	e.peer = rpc.New(e, "", rpc.KnownCodecs(nil))
	e.peer.Attach(l, func(string, ...any) { e.events <- "warning" })
	var reader sync.WaitGroup
	reader.Go(func() { _ = l.Serve(e.peer) })
	t.Cleanup(func() { l.Abort(nil); reader.Wait() })
	return e
}

// hijackable is a ResponseWriter for an upgrade on conn.
type hijackable struct {
	http.ResponseWriter
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), bufio.NewWriter(h.conn)), nil
}

// dial returns both ends of a link before the HELLO handshake.
func dial(t *testing.T) (client, server *endpoint) {
	t.Helper()
	cfg := link.Config{Framed: wire.Subprotocol, MaxMessage: maxMessage, PingInterval: -1}
	local, remote := net.Pipe()
	opts := link.DialOptions{NetDial: func(context.Context, string, string) (net.Conn, error) { return local, nil }}
	var dialed *link.Link
	done := make(chan error, 1)
	go func() {
		var err error
		dialed, err = link.Dial(t.Context(), "ws://pipe", opts, cfg)
		done <- err
	}()
	r, err := http.ReadRequest(bufio.NewReader(remote))
	must(t, err)
	accepted, err := link.Accept(hijackable{httptest.NewRecorder(), remote}, r, cfg, nil)
	must(t, err)
	must(t, <-done)
	return newEndpoint(t, dialed), newEndpoint(t, accepted)
}

// connect returns both ends of a link after the handshake. Both call themselves "node".
func connect(t *testing.T) (client, server *endpoint) {
	t.Helper()
	client, server = dial(t)
	hello := rpc.NewHello(nil, maxMessage)
	hello.Node = "node"
	must(t, client.peer.SendHello(t.Context(), hello))
	must(t, server.peer.SendHello(t.Context(), hello))
	must(t, client.peer.AwaitHandshake(t.Context()))
	must(t, server.peer.AwaitHandshake(t.Context()))
	return client, server
}

// outcome is what Do returned.
type outcome struct {
	response *wire.Response
	err      error
}

// start makes a call in the background.
func (e *endpoint) start(ctx context.Context, r *wire.Request, receiver rpc.Receiver) <-chan outcome {
	done := make(chan outcome, 1)
	go func() {
		response, err := e.peer.Do(ctx, r, receiver)
		done <- outcome{response, err}
	}()
	return done
}

func (e *endpoint) respond(id uint64, r *wire.Response) {
	e.peer.TrySend(func(f *wire.Frame) { must(e.t, f.Response(id, r, 0)) })
}

// wantEvents waits until the bubble is idle, and checks the events since its last call.
func (e *endpoint) wantEvents(want ...string) {
	e.t.Helper()
	synctest.Wait()
	var got []string
	for len(e.events) > 0 {
		got = append(got, <-e.events)
	}
	if !slices.Equal(got, want) {
		e.t.Errorf("events = %q, want %q", got, want)
	}
}

// digits returns a JSON number that repeats digit n times.
func digits(digit byte, n int) codec.Value {
	return codec.Raw(codec.JSON{}, bytes.Repeat([]byte{digit}, n))
}

func request(args ...codec.Value) *wire.Request {
	return &wire.Request{Commands: []wire.Command{{Name: "f", Function: "f", Args: args}}}
}

// result returns a response with one result, whose name the caller's Peer fills in.
func result(v codec.Value) *wire.Response { return &wire.Response{Results: []wire.Result{{Value: v}}} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantResult(t *testing.T, got outcome, want codec.Value) {
	t.Helper()
	must(t, got.err)
	if len(got.response.Results) != 1 {
		t.Fatalf("response = %+v, want one result", got.response)
	}
	if r := got.response.Results[0]; r.Name != "f" || !bytes.Equal(r.Value.Bytes(), want.Bytes()) {
		t.Errorf("result %q = %.20q, want f = %.20q", r.Name, r.Value.Bytes(), want.Bytes())
	}
}
