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

// A ReceiveLimiter makes the peers of a process that is short of memory keep their own backlogs. Linux would queue megabytes
// in each socket, and counts them toward a container's limit. A limit is a last resort, because the socket drops the data
// in flight, and a distant peer loses much of its throughput.
//
// It works only on Linux 5.14 and later, which can undo a limit, and only on buffers whose size the user has left to the
// default. The zero value is ready for use.
type ReceiveLimiter struct {
	mu      sync.Mutex // also orders the calls on the sockets, which never block
	sockets map[*Link]*watchedSocket
	unread  int64 // the sum over the sockets, each as of its latest measurement
}

// A watchedSocket is that of a link that has been passed to Watch within receiveLimitPeriod.
type watchedSocket struct {
	syscall.RawConn
	expiry  *time.Timer
	until   time.Time
	unread  int64
	earlier int // the size of the buffer before it was limited, or 0 if it is not
}

// Watch counts the unread bytes of l for the next receiveLimitPeriod. If all watched links have more than allowed, and l has
// a part in that, it limits the receive buffer of l for as long as that is watched.
func (r *ReceiveLimiter) Watch(l *Link, allowed int64) {
	conn, ok := innermost(l.conn.raw).(syscall.Conn)
	if !ok || l.cfg.SendBuffer < 0 {
		return
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.sockets[l]
	if s == nil {
		s = &watchedSocket{RawConn: raw, expiry: time.AfterFunc(receiveLimitPeriod, func() { r.expire(l) })}
		if r.sockets == nil {
			r.sockets = make(map[*Link]*watchedSocket)
		}
		r.sockets[l] = s
	}
	s.until = time.Now().Add(receiveLimitPeriod)
	r.measure(s)
	if s.earlier == 0 && s.unread > limitedReceiveBuffer && r.exceeds(allowed) {
		_ = s.Control(func(fd uintptr) { s.earlier = shrinkReceiveBuffer(fd, limitedReceiveBuffer) })
	}
}

// exceeds reports whether the sockets have more unread bytes than allowed. A high sum may consist of backlogs that have
// been read since, so exceeds measures again before it says so. The caller holds mu.
func (r *ReceiveLimiter) exceeds(allowed int64) bool {
	if r.unread <= allowed {
		return false
	}
	for _, s := range r.sockets {
		r.measure(s)
	}
	return r.unread > allowed
}

// measure updates the unread bytes of s. The caller holds mu.
func (r *ReceiveLimiter) measure(s *watchedSocket) {
	var unread int64 // stays 0 if the socket is closed, which is the only reason for Control to fail
	_ = s.Control(func(fd uintptr) { unread = unreadBytes(fd) })
	r.unread += unread - s.unread
	s.unread = unread
}

// expire undoes Watch, unless that has been called again in the meantime.
func (r *ReceiveLimiter) expire(l *Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.sockets[l]
	if left := time.Until(s.until); left > 0 {
		s.expiry.Reset(left)
		return
	}
	if s.earlier > 0 {
		_ = s.Control(func(fd uintptr) { restoreReceiveBuffer(fd, s.earlier) })
	}
	r.unread -= s.unread
	delete(r.sockets, l)
}
