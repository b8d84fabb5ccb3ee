//go:build unix

package link

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// socketReader reads from a socket like net.Conn.Read, but with [readSocket], and can wait for input without holding a buffer.
type socketReader struct {
	conn     net.Conn
	raw      syscall.RawConn
	watchdog *watchdog
	attempt  func(fd uintptr) bool // tryRead, bound once so that a read allocates nothing

	space  []byte       // receives the current read, unless pooled does
	pooled *inputBuffer // may be nil

	n   int // the result of the last attempt
	err error
}

// init binds r to raw, the socket of c. raw may be nil.
func (r *socketReader) init(c net.Conn, raw syscall.RawConn, w *watchdog) {
	r.conn, r.raw, r.watchdog = c, raw, w
	r.attempt = r.tryRead
}

// available reports whether there is a socket to read from.
func (r *socketReader) available() bool { return r.raw != nil }

// read reads into p, which must not be empty.
func (r *socketReader) read(p []byte) (int, error) {
	r.space, r.pooled = p, nil
	return r.await()
}

// readPooled reads into the free space of b, which must be empty. It releases b's memory while it waits.
func (r *socketReader) readPooled(b *inputBuffer) (int, error) {
	r.pooled = b
	return r.await()
}

func (r *socketReader) await() (int, error) {
	err := r.raw.Read(r.attempt)
	r.space = nil
	switch {
	case err != nil:
		return 0, r.readError(errors.Unwrap(err)) // in place of a "raw-read" error
	case r.err != nil:
		return 0, r.readError(os.NewSyscallError("read", r.err))
	case r.n == 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// tryRead reports false if there is nothing to read yet.
func (r *socketReader) tryRead(fd uintptr) bool {
	space := r.space
	if r.pooled != nil {
		space = r.pooled.reserve(1)
	}
	for {
		r.n, r.err = readSocket(fd, space, r.watchdog)
		if errors.Is(r.err, syscall.EAGAIN) {
			if r.pooled != nil {
				r.pooled.release()
			}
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
