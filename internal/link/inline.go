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

// inlineRunner runs a Handler's tasks on the read goroutine. If a task blocks, the read loop is handed off: another
// goroutine continues reading, and the old goroutine exits when its task returns. Either the task asks for the handoff,
// or the watchdog forces it after finding the same task running at two consecutive checks.
type inlineRunner struct {
	// task is the task to run when the Handler returns, or nil.
	task Task
	// onServeGoroutine is true while the read loop runs on the goroutine that called Serve. That goroutine must not run
	// tasks, because a task may call runtime.Goexit.
	onServeGoroutine bool
	// callerReading is true while a caller of ReadUntil reads. The caller leaves tasks to the read loop.
	callerReading bool
	// resumeRead continues the read loop on the calling goroutine.
	resumeRead func()

	// epoch is incremented when a task starts and when reading resumes, so it is odd while a task occupies the reader.
	// The returning task, handOff and check race to make it even, and the winner owns the read loop.
	epoch     atomic.Uint64
	detached  atomic.Int32  // number of running tasks that have lost the read loop
	watchdog  *watchdog     // the timer that calls check
	lastEpoch atomic.Uint64 // epoch at the last check
	watched   atomic.Bool   // since the last check, a task has called Watch while the watchdog was running
}

// runPending runs the pending task, if any. It returns false if the loop was handed off during the task, or if this
// goroutine may not run tasks, in which case the task stays pending. The caller must then stop reading, and must not
// touch the state of the read loop.
func (a *inlineRunner) runPending() bool {
	return a.task == nil || (!a.onServeGoroutine && !a.callerReading && a.run())
}

// run runs the pending task, and reports whether this goroutine still owns the read loop afterwards.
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
	epoch := a.epoch.Load()
	if occupied := epoch%2 == 1; !occupied {
		return
	}
	if a.epoch.CompareAndSwap(epoch, epoch+1) {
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

// check is called by the watchdog. If the task that ran at the last check is still running, the watchdog's goroutine
// becomes the read loop. Otherwise check restarts the watchdog if another task is running, or if tasks have called
// Watch since the last check, because more are then likely to follow.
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
