//go:build unix

package link

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// socketReader waits for input without holding a buffer. It makes the same system calls as net.Conn.Read, but
// releases the buffer whenever the socket turns out to be empty.
type socketReader struct {
	conn    net.Conn
	raw     syscall.RawConn
	into    *inputBuffer
	attempt func(fd uintptr) bool // tryRead, bound once so that a read allocates nothing

	n   int // the result of the last attempt
	err error
}

// init binds r to raw, the socket of c. raw may be nil.
func (r *socketReader) init(c net.Conn, raw syscall.RawConn) {
	r.conn = c
	r.raw = raw
	r.attempt = r.tryRead
}

// available reports whether there is a socket to read from.
func (r *socketReader) available() bool { return r.raw != nil }

// read is like net.Conn.Read into the free space of b, which must be empty.
func (r *socketReader) read(b *inputBuffer) (int, error) {
	r.into = b
	err := r.raw.Read(r.attempt)
	switch {
	case err != nil:
		return 0, r.readError(errors.Unwrap(err)) // report a "read" error, as net.Conn does, not "raw-read"
	case r.err != nil:
		return 0, r.readError(os.NewSyscallError("read", r.err))
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// tryRead is the callback of RawConn.Read. It reports false if there is nothing to read yet, and RawConn.Read then
// calls it again when the socket is readable.
func (r *socketReader) tryRead(fd uintptr) bool {
	for {
		r.n, r.err = syscall.Read(int(fd), r.into.reserve(1))
		if errors.Is(r.err, syscall.EAGAIN) {
			r.into.release()
			return false
		}
		if !errors.Is(r.err, syscall.EINTR) {
			return true
		}
	}
}

func (r *socketReader) readError(err error) error {
	local := r.conn.LocalAddr()
	return &net.OpError{Op: "read", Net: local.Network(), Source: local, Addr: r.conn.RemoteAddr(), Err: err}
}
