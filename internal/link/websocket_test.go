package link_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/link"
)

// A reading is what a server has made of a client's bytes.
type reading struct {
	messages []received
	closed   int // the status of the client's close frame, if reading got that far
}

// scriptedConn delivers the input in pieces, and ignores what is written.
type scriptedConn struct {
	net.Conn
	input []byte
	piece int
}

func (c *scriptedConn) Read(p []byte) (int, error) {
	if len(c.input) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), c.piece)], c.input)
	c.input = c.input[n:]
	return n, nil
}

func (*scriptedConn) Write(p []byte) (int, error) { return len(p), nil }

type hijackable struct {
	*httptest.ResponseRecorder
	conn net.Conn
}

func (h hijackable) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), bufio.NewWriter(h.conn)), nil
}

// handshake returns a client's handshake, which input follows.
func handshake(t *testing.T, compression bool, input []byte, piece int) (http.ResponseWriter, *http.Request) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
		"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="},
	}
	if compression {
		r.Header.Set("Sec-Websocket-Extensions", "permessage-deflate; server_no_context_takeover; client_no_context_takeover")
	}
	here, there := net.Pipe()
	t.Cleanup(func() { _ = there.Close() })
	return hijackable{httptest.NewRecorder(), &scriptedConn{Conn: here, input: input, piece: piece}}, r
}

// fuzzLimit is the size of the largest message that the two readers are compared on.
const fuzzLimit = 1 << 20

func readByLink(t *testing.T, compression bool, input []byte, piece int) (got reading, oversized bool) {
	w, r := handshake(t, compression, input, piece)
	l, err := link.Accept(w, r, link.Config{Compression: compression, MaxMessage: fuzzLimit}, nil)
	check(t, err)
	box := newInbox()
	if closed, ok := errors.AsType[*link.CloseError](l.Serve(box)); ok && closed.Remote {
		got.closed = closed.Code
	}
	for m, ok := box.pop(); ok; m, ok = box.pop() {
		oversized = oversized || m.Oversized
		got.messages = append(got.messages, m)
	}
	return got, oversized
}

func readByGorilla(t *testing.T, compression bool, input []byte) (got reading) {
	w, r := handshake(t, compression, input, len(input))
	ws, err := (&websocket.Upgrader{EnableCompression: compression}).Upgrade(w, r, nil)
	check(t, err)
	defer ws.Close()
	for {
		kind, data, err := ws.ReadMessage()
		if closed, ok := errors.AsType[*websocket.CloseError](err); ok && closed.Code != websocket.CloseAbnormalClosure {
			got.closed = closed.Code
		}
		if err != nil || kind == websocket.TextMessage && !utf8.Valid(data) { // gorilla leaves that to its user
			return got
		}
		got.messages = append(got.messages, received{Kind: link.Kind(kind), Data: string(data)})
	}
}

// FuzzReaderAgainstGorilla requires the same messages of both readers, however the bytes arrive. The link may stop
// earlier only with a protocol error that gorilla overlooks.
func FuzzReaderAgainstGorilla(f *testing.F) {
	packed := deflate(f, strings.NewReader(strings.Repeat("text ", 300)))
	for i, frames := range [][][]byte{
		{frame(fin|opText, []byte("a")), frame(fin|opBinary, nil), frame(fin|opClose, []byte{3, 232, 'o', 'k'})},
		{frame(opText, []byte("\xc3")), frame(fin|opPing, []byte("p")), frame(opContinue, nil), frame(fin|opContinue, []byte("\xa4"))},
		{frame(fin|opBinary, make([]byte, 126)), frame(fin|opClose, nil)},
		{frame(fin|opBinary, bytes.Repeat([]byte{1, 2, 3}, 6000)), frame(fin|opText, []byte("\xff"))},
		{frame(fin|rsv1|opText, packed), frame(rsv1|opBinary, packed[:5]), frame(fin|opContinue, packed[5:])},
	} {
		f.Add(true, uint8(i), bytes.Join(frames, nil))
		f.Add(false, uint8(200), bytes.Join(frames, nil))
	}
	f.Fuzz(func(t *testing.T, compression bool, piece uint8, input []byte) {
		got, oversized := readByLink(t, compression, input, 1+int(piece)*int(piece))
		if oversized {
			t.Skip("gorilla has no limit here")
		}
		if isOverlooked(input) {
			t.Skip("the link is stricter")
		}
		if want := readByGorilla(t, compression, input); !slices.Equal(got.messages, want.messages) || got.closed != want.closed {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

// isOverlooked reports whether input has a violation that gorilla accepts: the compression bit on a frame that does not
// begin a message (RFC 7692, section 6.1), or a close frame of one byte (RFC 6455, section 5.5.1).
func isOverlooked(input []byte) bool {
	for len(input) >= 2 {
		opcode, size, header := input[0]&0x0f, uint64(input[1]&0x7f), uint64(6)
		if input[0]&rsv1 != 0 && opcode != opText && opcode != opBinary || opcode == opClose && size == 1 {
			return true
		}
		switch {
		case size == 126 && len(input) >= 4:
			size, header = uint64(binary.BigEndian.Uint16(input[2:])), 8
		case size == 127 && len(input) >= 10:
			size, header = binary.BigEndian.Uint64(input[2:]), 14
		}
		input = input[min(min(size, fuzzLimit)+header, uint64(len(input))):]
	}
	return false
}
