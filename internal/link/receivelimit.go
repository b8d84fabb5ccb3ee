package link

import (
	"sync"
	"syscall"
	"time"
)

const (
	// limitedReceiveBuffer is the size that a limited receive buffer is set to. Linux doubles it for its own overhead.
	limitedReceiveBuffer = 256 << 10

	// receiveLimitPeriod is short, because a limited socket carries only a few hundred KiB per round trip.
	receiveLimitPeriod = time.Second
)

// A receiveLimit keeps a socket's receive buffer small for a time. The zero value is not in force.
type receiveLimit struct {
	mu     sync.Mutex  // orders the changes of the socket's options, which never block
	expiry *time.Timer // nil unless the limit is in force
	until  time.Time
}

// LimitReceiveBuffer makes the peer keep its backlog, if the link reads more slowly than the peer sends. It is for a
// process that is short of memory: Linux would queue megabytes in each socket, and counts them toward a container's limit.
// The limit ends receiveLimitPeriod after the last call. It applies only on Linux 5.14 and later, which can undo it, and
// only to a buffer whose size the user has left to the default.
func (l *Link) LimitReceiveBuffer() {
	s, ok := innermost(l.conn.raw).(syscall.Conn)
	if !ok || l.cfg.SendBuffer < 0 {
		return
	}
	if socket, err := s.SyscallConn(); err == nil {
		l.receiveLimit.extend(socket)
	}
}

// extend puts the limit in force if the socket needs it, or prolongs it.
func (r *receiveLimit) extend(socket syscall.RawConn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.until = time.Now().Add(receiveLimitPeriod)
	if r.expiry != nil {
		return
	}
	_ = socket.Control(func(fd uintptr) { // fails only if the socket is closed
		if earlier, ok := shrinkReceiveBuffer(fd, limitedReceiveBuffer); ok {
			r.expiry = time.AfterFunc(receiveLimitPeriod, func() { r.expire(socket, earlier) })
		}
	})
}

// expire gives the buffer its earlier size again, unless the limit has been prolonged.
func (r *receiveLimit) expire(socket syscall.RawConn, earlier int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if left := time.Until(r.until); left > 0 {
		r.expiry.Reset(left)
		return
	}
	r.expiry = nil
	_ = socket.Control(func(fd uintptr) { restoreReceiveBuffer(fd, earlier) }) // fails only if the socket is closed
}
