package link

import (
	"context"
	"sync/atomic"
	"time"
)

// A lone caller waits for two wakeups, the read goroutine's and its own, and on an idle
// machine they dominate the latency of a call. So while calls are sequential, the read
// loop parks and each caller reads its own response. A function that responds to each item
// of its input stream does the same.
//
// If no caller reads, the watchdog resumes the loop. Input, including a disconnect, goes
// unnoticed meanwhile, which is no worse than that much network delay. That includes
// records that TLS has buffered but not yet returned.

// parkAfter is the number of consecutive messages without another pending call after
// which the read loop parks.
const parkAfter = 8

// Owners of a link's read side.
const (
	ownerLoop int32 = iota
	ownerNone       // the next caller may acquire it
	ownerCaller
)

// callerReads transfers a link's read side between the read loop and callers. With the zero value, only the loop reads.
type callerReads struct {
	mayPark func() bool
	owner   atomic.Int32
	unpark  chan struct{} // wakes the parked read loop; capacity 1
	streak  int           // consecutive messages that left no call pending; owned by the read loop

	uses     atomic.Uint64 // acquisitions by callers
	watchdog *watchdog     // calls check
	lastUses atomic.Uint64 // uses at the last check

	interrupt   func()        // interrupts a caller's read; bound once to save an allocation per call
	interrupted chan struct{} // signaled when interrupt has finished
}

// init enables caller-driven reads, if they are configured and supported. A
// deadline must be able to interrupt a read without losing data. TLS allows that, since it
// keeps a partial record, except during a renegotiation; see tlsClient.
func (cr *callerReads) init(c *conn, cfg *Config) {
	if cfg.MayPark == nil || bareSocket(c.raw) == nil {
		return
	}
	cr.mayPark = cfg.MayPark
	cr.watchdog = &c.watchdog
	cr.unpark = make(chan struct{}, 1)
	cr.interrupted = make(chan struct{}, 1)
	cr.interrupt = func() {
		_ = c.Conn.SetReadDeadline(time.Unix(1, 0)) // fails if the connection is closed, which ends the read too
		cr.interrupted <- struct{}{}
	}
}

// maybePark parks the read loop if calls are sequential, and returns once the loop owns
// the read side again. Like a consumer, it returns false if the loop must be handed off.
func (r *reader) maybePark() (ownsLoop bool) {
	cr := &r.callerReads
	if cr.mayPark == nil || !r.conn.in.drained() {
		return true
	}
	if !cr.mayPark() {
		cr.streak = 0
		return true
	}
	if cr.streak++; cr.streak < parkAfter {
		return true
	}
	cr.streak = 0
	r.conn.idle()
	cr.release()
	<-cr.unpark
	return r.in.Resume()
}

// release makes the read side available to the next caller. If a call is pending, it may
// already have failed to acquire it, so the read loop resumes instead.
func (cr *callerReads) release() {
	cr.owner.Store(ownerNone)
	if !cr.mayPark() {
		cr.reclaim()
		return
	}
	if !cr.watchdog.running() {
		cr.lastUses.Store(cr.uses.Load())
		cr.watchdog.start()
	}
}

// reclaim returns the read side to the read loop, unless a caller owns it.
func (cr *callerReads) reclaim() {
	if cr.owner.CompareAndSwap(ownerNone, ownerLoop) {
		cr.unpark <- struct{}{}
	}
}

// check reclaims the read side if no caller has used it since the last check.
func (cr *callerReads) check() {
	if uses := cr.uses.Load(); cr.lastUses.Swap(uses) != uses {
		cr.watchdog.start()
		return
	}
	cr.reclaim()
}

// ReadUntil lets a caller read its own response. If the read loop is parked, it reads
// until the Handler has sent on the buffered channel done, or ctx is done. It may return
// earlier, in which case another goroutine reads, so the caller must always wait on done
// afterwards.
func (r *reader) ReadUntil(ctx context.Context, done <-chan struct{}) {
	cr := &r.callerReads
	if cr.owner.Load() != ownerNone || !cr.owner.CompareAndSwap(ownerNone, ownerCaller) {
		return
	}
	cr.uses.Add(1)
	r.inline.borrowed = true
	defer r.endCallerRead(done) // even if the application's logger panics
	if ctx.Done() != nil {
		stop := context.AfterFunc(ctx, cr.interrupt)
		defer func() {
			if !stop() {
				<-cr.interrupted
				_ = r.conn.Conn.SetReadDeadline(time.Time{})
			}
		}()
	}
	// The previous caller may already have read this response.
	for len(done) == 0 {
		if handled, ownsLoop := r.readFast(); !handled || !ownsLoop {
			return
		}
	}
}

// endCallerRead releases the read side to the next caller, or to the read loop if another
// call is pending or there is work that only the loop can do.
func (r *reader) endCallerRead(done <-chan struct{}) {
	cr := &r.callerReads
	r.inline.borrowed = false
	r.conn.idle()
	if len(done) > 0 && r.conn.in.drained() && r.inline.task == nil {
		cr.release()
		return
	}
	cr.owner.Store(ownerLoop)
	cr.unpark <- struct{}{}
}
