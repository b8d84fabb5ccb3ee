package link

import (
	"sync/atomic"
	"time"
)

// watchdogInterval is how often a link checks that someone is reading its input. The read side is taken over when
// two consecutive checks see no progress, so input waits for at most two intervals.
const watchdogInterval = time.Millisecond

// watchdog is the timer behind [Link.checkReader]. It runs only while an inline task may block the read loop, or
// while the loop is parked.
//
// Starting the timer may wake a thread, and so may its expiry, which also costs a goroutine. So on a busy link it keeps
// running and many messages share one expiry. On any other link it is stopped before it expires.
type watchdog struct {
	timer *time.Timer
	armed atomic.Bool

	// Owned by the read goroutine.
	lastInput time.Duration
	busy      bool // the last two reads were less than an interval apart
}

func (w *watchdog) init(check func()) {
	w.timer = time.AfterFunc(time.Hour, func() {
		w.armed.Store(false) // first, so that check sees the state of anyone who found the timer running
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

// readerWaits is called before the reader waits for input, with the time of its last read.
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
