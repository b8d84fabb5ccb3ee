package link

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"
	"pgregory.net/rapid"
)

// recorder is a network connection that notes what is written to it.
type recorder struct {
	net.Conn
	writes    [][]byte
	deadlines int
	err       error
}

func (r *recorder) Write(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	r.writes = append(r.writes, bytes.Clone(p))
	return len(p), nil
}

func (r *recorder) SetWriteDeadline(time.Time) error { r.deadlines++; return nil }

func (r *recorder) sizes() []int {
	var n []int
	for _, w := range r.writes {
		n = append(n, len(w))
	}
	return n
}

func TestConnCoalesces(t *testing.T) {
	r := &recorder{}
	c := newConn(r, time.Second)
	write := func(n int) {
		t.Helper()
		if got, err := c.Write(bytes.Repeat([]byte{'x'}, n)); got != n || err != nil {
			t.Fatalf("Write: %d, %v", got, err)
		}
	}
	write(10) // in the handshake: passes through
	c.handshake = false
	write(1)
	write(2)
	write(3)
	if err := c.flush(); err != nil {
		t.Fatal(err)
	}
	if err := c.flush(); err != nil { // with nothing to write
		t.Fatal(err)
	}
	write(5)
	write(frameBuffer) // also flushes the buffered bytes
	write(maxWrite + 7)
	if diff := cmp.Diff([]int{10, 6, 5, frameBuffer, maxWrite, 7}, r.sizes()); diff != "" {
		t.Errorf("writes: want -, got +:\n%s", diff)
	}
	if r.deadlines != 4 {
		t.Errorf("%d deadlines, want one for each of 4 pieces", r.deadlines)
	}
}

// TestConnKeepsOrder writes any sizes, with flushes anywhere: the bytes come out in order.
func TestConnKeepsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &recorder{}
		c := newConn(r, time.Second)
		c.handshake = false
		var want []byte
		for _, n := range rapid.SliceOf(rapid.OneOf(rapid.IntRange(0, 50), rapid.IntRange(30_000, 70_000))).Draw(t, "sizes") {
			p := bytes.Repeat([]byte{byte(len(want))}, n)
			want = append(want, p...)
			_, err := c.Write(p)
			if rapid.Bool().Draw(t, "flush") {
				err = errors.Join(err, c.flush())
			}
			if err != nil {
				t.Fatal(err)
			}
			for i := range p {
				p[i] = '!' // the caller may reuse p after Write
			}
		}
		if err := c.flush(); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(slices.Concat(r.writes...), want) {
			t.Fatal("bytes were changed")
		}
	})
}

func TestConnReportsErrors(t *testing.T) {
	r := &recorder{err: io.ErrShortWrite}
	c := newConn(r, time.Second)
	c.handshake = false
	if _, err := c.Write([]byte("a")); err != nil {
		t.Errorf("Write into the buffer: %v", err)
	}
	if err := c.flush(); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("flush: %v", err)
	}
	if _, err := c.Write(make([]byte, frameBuffer)); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("Write: %v", err)
	}
}

// TestTryFlush fills a socket that is not read: tryFlush must return, and a later flush
// must write exactly the missing bytes.
func TestTryFlush(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	here, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = here.Close() }()
	there, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = there.Close() }()

	c := newConn(here, time.Hour)
	c.handshake = false
	if !c.nonblocking.available() {
		t.Skip("no non-blocking writes on this system")
	}
	var want []byte
	for full := false; !full; {
		p := bytes.Repeat([]byte{byte(len(want) >> 14)}, 1<<14)
		want = append(want, p...)
		if _, err := c.Write(p); err != nil {
			t.Fatal(err)
		}
		full = !c.tryFlush()
	}
	got := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(io.LimitReader(there, int64(len(want))))
		got <- b
		b, _ = io.ReadAll(there)
		got <- b
	}()
	if err := c.flush(); err != nil {
		t.Fatal(err)
	}
	first := <-got // now the socket buffer is empty
	c.clearDeadline()
	if _, err := c.Write([]byte("end")); err != nil || !c.tryFlush() {
		t.Errorf("tryFlush after flush failed: %v", err)
	}
	_ = here.Close()
	if b := slices.Concat(first, <-got); !bytes.Equal(b, append(want, "end"...)) {
		t.Errorf("%d bytes arrived, want %d", len(b), len(want)+3)
	}
}

func TestReadFailure(t *testing.T) {
	tests := map[string]struct {
		err       error
		code      int // 0: no close
		connected bool
	}{
		"peer closes":    {&websocket.CloseError{Code: 1001}, 1001, true},
		"no close frame": {&websocket.CloseError{Code: 1006}, 0, false},
		"end of file":    {io.EOF, 0, false},
		"closed locally": {net.ErrClosed, 0, false},
		"closed pipe":    {io.ErrClosedPipe, 0, false},
		"network":        {&net.OpError{Op: "read", Err: errors.New("reset")}, 0, false},
		"too long":       {websocket.ErrReadLimit, 1009, true},
		"protocol":       {errors.New("websocket: bad opcode 3"), 1002, true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			connected, cause := readFailure("x", test.err)
			code := 0
			if closed, ok := cause.(*CloseError); ok {
				code = closed.Code
			}
			if code != test.code || connected != test.connected {
				t.Errorf("got %v, connected %t; want status %d, %t", cause, connected, test.code, test.connected)
			}
		})
	}
}

// TestInterruptedHandshake checks that an interrupt fails reads: the websocket library
// reads a response body until it gets an error.
func TestInterruptedHandshake(t *testing.T) {
	here, there := net.Pipe()
	defer there.Close()
	c := newConn(here, time.Hour)
	defer c.Close()
	c.interrupt()
	if n, err := c.Read(make([]byte, 10)); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %d bytes, %v", n, err)
	}
}
