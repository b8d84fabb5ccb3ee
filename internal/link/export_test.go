package link

import "context"

// Errors that only tests need to tell apart.
var (
	ErrWriteTimeout = errWriteTimeout
	ErrPingTimeout  = errPingTimeout
	ErrUnavailable  = errUnavailable
)

// Resolve returns the addresses of host in dial order.
func (r *Resolver) Resolve(ctx context.Context, host string) ([]string, error) {
	return r.resolve(ctx, host)
}

// Queued returns the cost of the unwritten messages, including their overhead.
func (l *Link) Queued() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int(l.queue.total + l.queue.bulk.total)
}

// ReadByCallers returns how often a caller has acquired the read side.
func (l *Link) ReadByCallers() uint64 { return l.callerReads.uses.Load() }

// Tick runs the timer callback.
func (l *Link) Tick() { l.tick() }
