package link

import (
	"sync/atomic"
	"time"
)

// watchdogInterval is how often a link checks that someone is reading its input. The read side is taken over when
// two consecutive checks see no progress, so input waits for at most two intervals.
const watchdogInterval = time.Millisecond

// watchdog is a one-shot timer that calls [reader.checkReader], so that input is never left unread for long. It is
// needed in two situations: while an inline task may block the read loop (inline.go), and while the loop is parked so
// that callers can read their own responses (callerread.go). A check restarts the timer if another check is needed.
//
// Starting the timer may wake a thread. Its expiry may too, and also costs a goroutine. So a busy link leaves the timer
// running, and many messages share one start and one expiry. Any other link stops the timer before waiting for input,
// which avoids the expiry.
type watchdog struct {
	timer *time.Timer
	armed atomic.Bool

	// Owned by the read goroutine.
	lastInput time.Duration
	busy      bool // the last two reads were less than an interval apart
}

func (w *watchdog) init(check func()) {
	w.timer = time.AfterFunc(time.Hour, func() {
		// A goroutine that finds armed set relies on this check. Clearing armed first ensures that the check observes
		// what that goroutine has done.
		w.armed.Store(false)
		check()
	})
	w.timer.Stop()
}

// running reports whether a check is due within an interval.
func (w *watchdog) running() bool { return w.armed.Load() }

// start schedules a check, unless one is scheduled.
func (w *watchdog) start() {
	if !w.running() && w.armed.CompareAndSwap(false, true) {
		w.timer.Reset(watchdogInterval)
	}
}

// stop cancels the next check. Only the owner of the read side may call it, and not from a task.
func (w *watchdog) stop() {
	if w.running() && w.timer.Stop() {
		w.armed.Store(false)
	}
}

// readerWaits stops the timer unless the link is busy. The reader calls it before waiting for input, with the time of
// its last read.
func (w *watchdog) readerWaits(lastInput time.Duration) {
	if lastInput != w.lastInput {
		w.busy = lastInput-w.lastInput < watchdogInterval
		w.lastInput = lastInput
	}
	if !w.busy {
		w.stop()
	}
}

// checkReader resumes the read loop if it is parked and no caller reads, or if a task blocks it.
func (r *reader) checkReader() {
	r.callerReads.check()
	r.inline.check() // last, because it may become the read loop
}
