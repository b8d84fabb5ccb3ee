package link

import (
	"context"
	"sync/atomic"
	"time"
)

// This file lets a caller read its own response from the socket.
//
// Normally a response wakes two goroutines, the read loop and then the caller. On an idle machine these wakeups
// dominate the latency of a call. So while calls are sequential, the read loop parks (sleeps) and gives up the read
// side, which is the exclusive right to read from the socket. Each caller then acquires the read side in
// [Link.ReadUntil], reads its response and releases the read side. A function that responds to each item of its input
// stream does the same.
//
// The read loop resumes when calls overlap, when a caller leaves input unhandled, or when the watchdog finds that no
// caller has read since its last check. Until then, input goes unnoticed, including a disconnect and records that TLS
// has buffered. The effect is no worse than a network delay of the same length.

// parkAfter is the number of consecutive messages without another pending call after
// which the read loop parks.
const parkAfter = 8

// Owners of a link's read side.
const (
	ownerLoop   int32 = iota // the read loop is running, or a caller that has stopped reading is about to name the next owner
	ownerNone                // the read loop is parked, and the next caller may acquire the read side
	ownerCaller              // a caller is reading in ReadUntil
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

	interrupt   func()        // [Link.InterruptCaller]; bound once to save an allocation per call
	interrupted chan struct{} // signaled when interrupt has finished
}

// init enables caller-driven reads, if they are configured and supported. A
// deadline must be able to interrupt a read without losing data. TLS allows that, since it
// keeps a partial record, except during a renegotiation; see tlsClient.
func (cr *callerReads) init(c *conn, cfg *Config, interrupt func()) {
	if cfg.MayPark == nil || bareSocket(c.raw) == nil {
		return
	}
	cr.mayPark = cfg.MayPark
	cr.watchdog = &c.watchdog
	cr.unpark = make(chan struct{}, 1)
	cr.interrupted = make(chan struct{}, 1)
	cr.interrupt = interrupt
}

// InterruptCaller makes the caller in [Link.ReadUntil] return, if there is one. The read loop then takes over.
func (r *reader) InterruptCaller() {
	if cr := &r.callerReads; cr.owner.CompareAndSwap(ownerCaller, ownerLoop) {
		_ = r.conn.Conn.SetReadDeadline(time.Unix(1, 0)) // fails if the connection is closed, which ends the read too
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
	cr.streak++
	if cr.streak < parkAfter {
		return true
	}
	cr.streak = 0
	// Flush the messages that the handled input has caused, before the loop sleeps.
	r.conn.idle()
	cr.release()
	<-cr.unpark
	return r.in.Resume()
}

// release makes the read side available to the next caller. A call that is already pending may have tried and failed to
// acquire the read side, and does not try again. In that case the read loop resumes instead.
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
	uses := cr.uses.Load()
	usesAtLastCheck := cr.lastUses.Swap(uses)
	if uses != usesAtLastCheck {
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
	if cr.owner.Load() != ownerNone {
		return
	}
	if acquired := cr.owner.CompareAndSwap(ownerNone, ownerCaller); !acquired {
		return
	}
	cr.uses.Add(1)
	r.inline.callerReading = true
	defer r.endCallerRead(done) // even if the application's logger panics
	if ctx.Done() != nil {
		stop := context.AfterFunc(ctx, cr.interrupt)
		defer stop() // an interrupt that has begun may hit the next caller, whose response the read loop then reads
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
	if interrupted := !cr.owner.CompareAndSwap(ownerCaller, ownerLoop); interrupted {
		// Wait until the interrupt has set its deadline, and clear that for the next reader.
		<-cr.interrupted
		_ = r.conn.Conn.SetReadDeadline(time.Time{})
	}
	r.inline.callerReading = false
	r.conn.idle()
	gotResponse := len(done) > 0
	workRemains := !r.conn.in.drained() || r.inline.task != nil
	if gotResponse && !workRemains {
		cr.release()
		return
	}
	cr.unpark <- struct{}{}
}
