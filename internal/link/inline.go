package link

import (
	"errors"
	"sync/atomic"
)

// Task is work that a Handler runs on the read goroutine; see [Link.RunInline].
type Task interface{ Work() }

// errHandedOff means that another goroutine now owns the read loop.
var errHandedOff = errors.New("read loop handed off")

// RunInline runs t on the read goroutine after the handler returns, which for a short task
// is cheaper than a goroutine switch. Later messages wait meanwhile, so t must call
// [Link.HandOffRead] before it blocks, or [Link.Watch] before anything that might. It may then
// wait even for a response over this link, and may call runtime.Goexit.
//
// Only Message and Large may call RunInline, at most once per call. The message data stays
// valid until t returns. t always runs, even if the link has ended. Serve does not wait
// for t after a handoff; the owner of t must.
func (r *reader) RunInline(t Task) { r.inline.task = t }

// Watch makes another goroutine take over the read loop and its buffered input if the running [Task] takes more
// than about a millisecond. The watchdog costs a tenth of a busy relay's throughput, so it does not run
// unless a task asks for it. l may be nil.
func (l *Link) Watch() {
	if l != nil {
		l.inline.watch()
	}
}

// HandOffRead moves the read loop to another goroutine immediately. A [Task] calls it
// before blocking. It does nothing if the loop has already been handed off, or if l is nil.
func (l *Link) HandOffRead() {
	if l != nil {
		l.inline.handOff()
	}
}

// Stalled reports whether a task that lost the read loop is still running. Further tasks may block too, each
// for as long as a handoff takes, so they should not run inline.
func (r *reader) Stalled() bool { return r.inline.detached.Load() > 0 }

// inlineRunner runs a Handler's tasks on the read goroutine, and hands off the read loop
// when one of them blocks it.
type inlineRunner struct {
	task       Task   // pending task, or nil
	pinned     bool   // the loop is on Serve's goroutine, which must not run tasks: they may call Goexit
	borrowed   bool   // a caller of ReadUntil is reading, which must not run tasks either
	resumeRead func() // continues the read loop on the calling goroutine

	// epoch is incremented when a task starts and when reading resumes, so it is odd while
	// a task occupies the reader. The goroutine that makes it even owns the read loop.
	epoch     atomic.Uint64
	detached  atomic.Int32  // running tasks that have lost the read loop
	watchdog  *watchdog     // calls check
	lastEpoch atomic.Uint64 // epoch at the last check
	watched   atomic.Bool   // a task has found the watchdog running since the last check
}

// runPending runs the pending task, if any. If it returns false, the caller no longer owns
// the read loop and must not touch its state.
func (a *inlineRunner) runPending() bool { return a.task == nil || !a.pinned && !a.borrowed && a.run() }

func (a *inlineRunner) run() (ownsLoop bool) {
	t := a.task
	a.task = nil
	epoch := a.epoch.Add(1)
	returned := false
	defer func() {
		ownsLoop = a.epoch.CompareAndSwap(epoch, epoch+1)
		if !ownsLoop {
			a.detached.Add(-1)
		} else if !returned {
			go a.resumeRead() // t called runtime.Goexit
		}
	}()
	t.Work()
	returned = true
	return
}

// handOff moves the read loop to a new goroutine if a task occupies the reader. If the
// watchdog fired first, that task may not be the caller; the extra handoff is harmless.
func (a *inlineRunner) handOff() {
	if epoch := a.epoch.Load(); epoch%2 == 1 && a.epoch.CompareAndSwap(epoch, epoch+1) {
		a.detached.Add(1)
		go a.resumeRead()
	}
}

// watch implements [Link.Watch].
func (a *inlineRunner) watch() {
	switch {
	case !a.watchdog.running():
		a.lastEpoch.Store(a.epoch.Load())
		a.watchdog.start()
	case !a.watched.Load():
		a.watched.Store(true)
	}
}

// check takes over the read loop if the task seen by the last check is still running. It asks for another check if a
// different one is, or if more are likely to follow.
func (a *inlineRunner) check() {
	epoch := a.epoch.Load()
	unchanged := a.lastEpoch.Swap(epoch) == epoch
	occupied := epoch%2 == 1
	watched := a.watched.Swap(false)
	switch {
	case occupied && unchanged && a.epoch.CompareAndSwap(epoch, epoch+1):
		a.detached.Add(1)
		a.resumeRead()
	case occupied, watched:
		a.watchdog.start()
	}
}
