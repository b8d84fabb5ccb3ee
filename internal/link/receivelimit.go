package link

import (
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// limitedReceiveBuffer is the size that a limited receive buffer is set to. Linux doubles it for its own overhead.
	limitedReceiveBuffer = 256 << 10

	// receiveLimitPeriod is short, because a limited socket carries only a few hundred KiB per round trip.
	receiveLimitPeriod = time.Second
)

// An UnreadTotal is the sum of the unread bytes that [Link.LimitReceiveBuffer] has recently found in a node's sockets.
type UnreadTotal struct{ bytes atomic.Int64 }

// A receiveLimit is the state of [Link.LimitReceiveBuffer].
type receiveLimit struct {
	mu      sync.Mutex  // orders the changes of the socket's options, which never block
	expiry  *time.Timer // nil unless there has been a call within receiveLimitPeriod
	until   time.Time
	unread  int64 // the socket's part of the UnreadTotal
	earlier int   // the size of the buffer before it was limited, or 0 if it is not
}

// LimitReceiveBuffer makes the peer keep its backlog, if the sockets of total have more unread bytes than allowed. It is
// for a process that is short of memory: Linux queues megabytes in each socket, and counts them toward a container's limit.
// It is a last resort, because the socket drops the data in flight, and a distant peer loses much of its throughput.
//
// The limit ends receiveLimitPeriod after the last call. It applies only on Linux 5.14 and later, which can undo it, and
// only to a buffer whose size the user has left to the default.
func (l *Link) LimitReceiveBuffer(total *UnreadTotal, allowed int64) {
	s, ok := innermost(l.conn.raw).(syscall.Conn)
	if !ok || l.cfg.SendBuffer < 0 {
		return
	}
	if socket, err := s.SyscallConn(); err == nil {
		l.receiveLimit.renew(socket, total, allowed)
	}
}

func (r *receiveLimit) renew(socket syscall.RawConn, total *UnreadTotal, allowed int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	_ = socket.Control(func(fd uintptr) { // fails only if the socket is closed
		unread := unreadBytes(fd)
		sum := total.bytes.Add(unread - r.unread)
		r.unread = unread
		if r.earlier == 0 && sum > allowed && unread > limitedReceiveBuffer {
			r.earlier = shrinkReceiveBuffer(fd, limitedReceiveBuffer)
		}
		r.until = time.Now().Add(receiveLimitPeriod)
		if r.expiry == nil {
			r.expiry = time.AfterFunc(receiveLimitPeriod, func() { r.expire(socket, total) })
		}
	})
}

// expire undoes renew, unless that has been called again in the meantime.
func (r *receiveLimit) expire(socket syscall.RawConn, total *UnreadTotal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if left := time.Until(r.until); left > 0 {
		r.expiry.Reset(left)
		return
	}
	if r.earlier > 0 {
		_ = socket.Control(func(fd uintptr) { restoreReceiveBuffer(fd, r.earlier) }) // fails only if the socket is closed
	}
	total.bytes.Add(-r.unread)
	r.expiry, r.unread, r.earlier = nil, 0, 0
}
