package protocoltest_test

import (
	"context"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// rawPeer is one end of a link that sends arbitrary bytes, acting as a client, a dialing
// node or an accepting node.
type rawPeer struct {
	t      testing.TB
	ws     *websocket.Conn
	rest   []byte // frames of the message that was read last
	lastID uint64 // of the calls that check whether the link works

	// ignoresCredit is for tests in which it depends on timing whether the other end gives credit.
	ignoresCredit bool
}

// dialFrames opens a link that carries frames, and sends nothing on it.
func dialFrames(t testing.TB, url string, dialer websocket.Dialer) *rawPeer {
	t.Helper()
	dialer.Subprotocols = []string{wire.Subprotocol}
	ws := testkit.Dial(t, url, dialer)
	if ws.Subprotocol() != wire.Subprotocol {
		t.Fatalf("the node chose the subprotocol %q", ws.Subprotocol())
	}
	return &rawPeer{t: t, ws: ws.Conn, lastID: 1 << 40}
}

// clientAt opens a link to s, and says HELLO on it as a client.
func clientAt(t testing.TB, s *mpreg.Server) *rawPeer {
	t.Helper()
	p := dialFrames(t, s.URL(), websocket.Dialer{})
	p.greet(clientHello())
	return p
}

func (p *rawPeer) send(frames ...[]byte) {
	p.t.Helper()
	testkit.Must(p.t, p.ws.WriteMessage(websocket.BinaryMessage, message(frames...)))
}

// greet says HELLO, and returns the HELLO of the other end.
func (p *rawPeer) greet(h *wire.Hello) *wire.Hello {
	p.t.Helper()
	p.send(helloFrame(p.t, h))
	return p.hello()
}

// join says HELLO as a node, and gossips what it offers.
func (p *rawPeer) join(h *wire.Hello, functions ...string) {
	p.t.Helper()
	p.greet(h)
	p.send(gossipFrame(p.t, h, functions...))
}

// hello reads the other end's HELLO.
func (p *rawPeer) hello() *wire.Hello {
	p.t.Helper()
	_, body := p.receive(wire.KindHello)
	h, err := wire.DecodeHello(body)
	testkit.Must(p.t, err)
	return h
}

// next reads a frame other than gossip, OTHERS and FAILED, which are sent unasked.
func (p *rawPeer) next() (wire.FrameHeader, []byte, error) {
	for {
		h, body, err := p.any()
		ignored := h.Kind == wire.KindGossip || h.Kind == wire.KindOthers || h.Kind == wire.KindFailed || h.Kind == wire.KindCredit && p.ignoresCredit
		if err != nil || !ignored {
			return h, body, err
		}
	}
}

func (p *rawPeer) any() (wire.FrameHeader, []byte, error) {
	if len(p.rest) == 0 {
		if err := p.ws.SetReadDeadline(time.Now().Add(testkit.Patience)); err != nil {
			return wire.FrameHeader{}, nil, err
		}
		_, data, err := p.ws.ReadMessage()
		if err != nil {
			return wire.FrameHeader{}, nil, err
		}
		p.rest = data
	}
	size, n := binary.Uvarint(p.rest)
	if n <= 0 || size > uint64(len(p.rest)-n) {
		p.t.Fatalf("no frame: %x", p.rest)
	}
	end := n + int(size)
	f := p.rest[n:end:end]
	p.rest = p.rest[end:]
	return wire.DecodeFrameHeader(f)
}

// receive reads a frame of a kind.
func (p *rawPeer) receive(kind wire.FrameKind) (id uint64, body []byte) {
	p.t.Helper()
	h, body, err := p.next()
	if err != nil {
		p.t.Fatalf("want %v, got %v", kind, err)
	}
	if h.Kind != kind {
		p.t.Fatalf("want %v, got %v of id %d: %q", kind, h.Kind, h.ID, body)
	}
	return h.ID, body
}

// request reads a CALL or a REQUEST and returns its id.
func (p *rawPeer) request(kind wire.FrameKind) (uint64, *wire.Request) {
	p.t.Helper()
	id, body := p.receive(kind)
	r, err := new(wire.RequestBuffer).Decode(wire.FrameHeader{Kind: kind, ID: id}, body, nil, new(wire.DecodeCache))
	testkit.Must(p.t, err)
	r.U, r.ID = r.Key(), 0
	return id, r
}

// result reads the RESULT of id.
func (p *rawPeer) result(id uint64) *wire.Response {
	p.t.Helper()
	got, body := p.receive(wire.KindResult)
	r, err := wire.DecodeFrameResponse(wire.FrameHeader{Kind: wire.KindResult, ID: got}, body, nil)
	testkit.Must(p.t, err)
	if got != id {
		p.t.Fatalf("want the result of %d, got that of %d", id, got)
	}
	return r
}

// rejected reads the ERROR for id and checks its code and message.
func (p *rawPeer) rejected(id uint64, code mpreg.Code, says ...string) *rpcerr.Error {
	p.t.Helper()
	got, body := p.receive(wire.KindError)
	r, err := wire.DecodeFrameResponse(wire.FrameHeader{Kind: wire.KindError, ID: got}, body, nil)
	testkit.Must(p.t, err)
	e := r.Error
	if got != id || e.Code != rpcerr.Code(code) {
		p.t.Fatalf("want an error %d of %d, got one of %d: %v", code, id, got, e)
	}
	for _, words := range says {
		if !strings.Contains(e.Message, words) {
			p.t.Errorf("want %q in %.500q", words, e.Message)
		}
	}
	return e
}

// alive fails the test unless an ordinary call succeeds, and its answer is the
// next one that comes.
func (p *rawPeer) alive() {
	p.t.Helper()
	p.lastID++
	p.send(callFrame(p.t, p.lastID, "echo", "yes"))
	got := p.result(p.lastID).Results
	if len(got) != 1 || got[0].Value.String() != `"yes"` || got[0].Name != "" {
		p.t.Fatalf("after it: got %v", got)
	}
}

// closed fails the test unless the other end closes the link with this status.
func (p *rawPeer) closed(status int) {
	p.t.Helper()
	h, body, err := p.next()
	if err == nil {
		p.t.Fatalf("want a close with status %d, got %v: %q", status, h.Kind, body)
	}
	if !websocket.IsCloseError(err, status) {
		p.t.Fatalf("want a close with status %d, got %v", status, err)
	}
}

// credits reads a CREDIT of id.
func (p *rawPeer) credits(id uint64) (items, bytes uint64) {
	p.t.Helper()
	got, body := p.receive(wire.KindCredit)
	items, bytes, err := wire.DecodeCredit(body)
	testkit.Must(p.t, err)
	if got != id {
		p.t.Fatalf("want a credit of %d, got one of %d", id, got)
	}
	return items, bytes
}

// canceled reads the CANCEL of id.
func (p *rawPeer) canceled(id uint64) {
	p.t.Helper()
	if got, _ := p.receive(wire.KindCancel); got != id {
		p.t.Fatalf("want a cancel of %d, got one of %d", id, got)
	}
}

// memberOf returns a rawPeer that has joined s as a node.
func memberOf(t testing.TB, s *mpreg.Server, h *wire.Hello, functions ...string) *rawPeer {
	t.Helper()
	p := dialFrames(t, s.URL(), websocket.Dialer{})
	p.join(h, functions...)
	// A new node delays not_found until it has compared its view with a peer's. Without a digest it would wait for as long as
	// it tolerates a silent link, and might then drop this one.
	p.send(gossips(t, &wire.Gossip{Digest: new(wire.Digest)}))
	testkit.Eventually(t, h.Node+" is a member", func() bool { return incarnationOf(s, h.Node) == h.Incarnation })
	return p
}

// respondToCall makes p respond to a call that s forwards.
func respondToCall(t testing.TB, s *mpreg.Server, p *rawPeer, fn string) {
	t.Helper()
	call := testkit.Later(func() (string, error) { return mpreg.Call[string](context.Background(), s.Client(), fn) })
	id, r := p.request(wire.KindCall)
	if r.Hops != 1 || r.Commands[0].Function != fn {
		t.Errorf("the node sent %+v", r)
	}
	p.send(resultFrame(t, id, "from afar"))
	if got := testkit.Within(t, "the answer", call); got.Err != nil || got.Value != "from afar" {
		t.Errorf("got %+v, want %q", got, "from afar")
	}
}
