//go:build unix

package link

import (
	"net"
	"syscall"
)

// nonblocking writes as many bytes as fit in the socket buffer. It lets a sender write
// inline, saving a goroutine switch, without being blocked by a peer that does not read.
type nonblocking struct {
	raw     syscall.RawConn
	data    []byte
	n       int
	attempt func(fd uintptr) bool // bound once, so that a write allocates nothing
}

// newNonblocking returns nil unless c is a bare socket.
func newNonblocking(c net.Conn, watchdog *watchdog) *nonblocking {
	raw := bareSocket(c)
	if raw == nil {
		return nil
	}
	w := &nonblocking{raw: raw}
	w.attempt = func(fd uintptr) bool {
		n, err := writeSocket(fd, w.data, watchdog)
		if err == nil {
			w.n = n
		}
		return true // never wait: the background flusher writes the rest
	}
	return w
}

// write returns the number of bytes written, or 0 on error.
func (w *nonblocking) write(data []byte) int {
	w.data, w.n = data, 0
	_ = w.raw.Write(w.attempt) // the next write reports the error
	w.data = nil
	return w.n
}
