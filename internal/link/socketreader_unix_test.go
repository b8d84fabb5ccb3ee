//go:build unix

package link

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestSocketReaderErrors checks that a socketReader fails as net.Conn.Read does.
func TestSocketReaderErrors(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for want, cause := range map[error]func(near, far *net.TCPConn){
		io.EOF:                 func(_, far *net.TCPConn) { far.Close() },
		net.ErrClosed:          func(near, _ *net.TCPConn) { near.Close() },
		os.ErrDeadlineExceeded: func(near, _ *net.TCPConn) { _ = near.SetReadDeadline(time.Unix(1, 0)) },
		syscall.ECONNRESET: func(_, far *net.TCPConn) {
			_ = far.SetLinger(0)
			far.Close()
		},
	} {
		near, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		far, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		var r socketReader
		r.init(near, bareSocket(near))
		cause(near.(*net.TCPConn), far.(*net.TCPConn))
		n, err := r.read(new(inputBuffer))
		op, wrapped := errors.AsType[*net.OpError](err)
		if n != 0 || !errors.Is(err, want) || wrapped == errors.Is(want, io.EOF) || wrapped && op.Op != "read" {
			t.Errorf("got %d bytes and %v, want %v", n, err, want)
		}
		near.Close()
		far.Close()
	}
}
