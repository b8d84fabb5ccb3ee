//go:build unix

package link

import "syscall"

// nonblocking writes as many bytes as fit in the socket buffer. It lets a sender write
// inline, saving a goroutine switch, without being blocked by a peer that does not read.
type nonblocking struct {
	raw     syscall.RawConn
	data    []byte
	n       int
	attempt func(fd uintptr) bool // tryWrite, bound once so that a write allocates nothing
}

// init binds w to a socket. raw may be nil.
func (w *nonblocking) init(raw syscall.RawConn) {
	w.raw = raw
	w.attempt = w.tryWrite
}

// available reports whether there is a socket to write to.
func (w *nonblocking) available() bool { return w.raw != nil }

// write returns the number of bytes written, or 0 on error.
func (w *nonblocking) write(data []byte) int {
	w.data = data
	w.n = 0
	_ = w.raw.Write(w.attempt) // the next write reports the error
	w.data = nil
	return w.n
}

func (w *nonblocking) tryWrite(fd uintptr) bool {
	n, err := syscall.Write(int(fd), w.data)
	if err == nil {
		w.n = n
	}
	return true // never wait: the background flusher writes the rest
}
