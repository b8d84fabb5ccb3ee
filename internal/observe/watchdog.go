package observe

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// gracePeriod is how long a call may run after cancellation before it is overdue. Functions
	// that honor their context return sooner.
	gracePeriod = time.Second

	// warnInterval is the minimum time between warnings about one function.
	warnInterval = time.Minute
)

// Watchdog counts and logs calls that keep running after their context is done. Calls that return
// earlier never reach it, and so cost nothing.
type Watchdog struct {
	log *slog.Logger

	mu        sync.Mutex
	functions map[string]*watchedFunction // by name
	timer     *time.Timer                 // runs scan every gracePeriod; nil while functions is empty
	closed    bool
}

// NewWatchdog returns a Watchdog that logs to log.
func NewWatchdog(log *slog.Logger) *Watchdog { return &Watchdog{log: log} }

// watchedFunction is a function with current or recent canceled calls.
type watchedFunction struct {
	calls  map[*watchedCall]struct{} // still running
	warned time.Time                 // time of the last warning, if any

	logReturn bool          // a warning was logged, so log when the last call returns
	late      int           // overdue calls that returned since calls was last empty
	longest   time.Duration // their longest run time after cancellation
}

// watchedCall is a running call whose context is done.
type watchedCall struct {
	function string
	request  string
	since    time.Time // time of cancellation
}

// Watch registers a running call whose context is done. The caller must call returned once, when
// the function returns.
func (w *Watchdog) Watch(function, request string) (returned func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return func() {}
	}
	if w.functions == nil {
		w.functions = make(map[string]*watchedFunction)
	}
	f := w.functions[function]
	if f == nil {
		f = &watchedFunction{calls: make(map[*watchedCall]struct{})}
		w.functions[function] = f
	}
	call := &watchedCall{function, request, time.Now()}
	f.calls[call] = struct{}{}
	if w.timer == nil {
		w.timer = time.AfterFunc(gracePeriod, w.scan)
	}
	return func() { w.remove(call) }
}

// remove unregisters a call. After a warning, it logs only the return of the function's last call,
// to avoid a line per call.
func (w *Watchdog) remove(call *watchedCall) {
	elapsed := time.Since(call.since)
	w.mu.Lock()
	f := w.functions[call.function]
	if f == nil { // closed
		w.mu.Unlock()
		return
	}
	delete(f.calls, call)
	if elapsed >= gracePeriod {
		f.late++
		f.longest = max(f.longest, elapsed)
	}
	if len(f.calls) > 0 {
		w.mu.Unlock()
		return
	}
	logReturn, late, longest := f.logReturn, f.late, f.longest
	f.logReturn, f.late, f.longest = false, 0, 0
	w.mu.Unlock()
	if logReturn {
		w.log.Info("function returned after its context had ended", "function", call.function, "calls", late,
			"request", call.request, "longest", longest)
	}
}

// scan warns about functions with overdue calls, and drops idle functions whose last warning is
// older than warnInterval. It rearms the timer if any remain.
func (w *Watchdog) scan() {
	w.mu.Lock()
	now := time.Now()
	var lines []func()
	for name, f := range w.functions {
		n, oldest := f.overdue(now)
		switch {
		case n > 0 && now.Sub(f.warned) >= warnInterval:
			f.warned, f.logReturn = now, true
			lines = append(lines, func() {
				w.log.Warn("function ignores the end of its context", "function", name, "calls", n,
					"request", oldest.request, "for", now.Sub(oldest.since))
			})
		case len(f.calls) == 0 && now.Sub(f.warned) >= warnInterval:
			delete(w.functions, name)
		}
	}
	if len(w.functions) == 0 || w.closed {
		w.timer = nil
	} else {
		w.timer.Reset(gracePeriod)
	}
	w.mu.Unlock()
	for _, line := range lines {
		line()
	}
}

// overdue returns the number of calls past the grace period, and the oldest of them.
func (f *watchedFunction) overdue(now time.Time) (n int, oldest *watchedCall) {
	for call := range f.calls {
		if now.Sub(call.since) < gracePeriod {
			continue
		}
		n++
		if oldest == nil || call.since.Before(oldest.since) {
			oldest = call
		}
	}
	return n, oldest
}

// Count returns the number of calls past the grace period by function, or nil if there are none.
func (w *Watchdog) Count() map[string]int {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	var counts map[string]int
	for name, f := range w.functions {
		n, _ := f.overdue(now)
		if n == 0 {
			continue
		}
		if counts == nil {
			counts = make(map[string]int)
		}
		counts[name] = n
	}
	return counts
}

// Close drops all calls and stops logging.
func (w *Watchdog) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.functions = nil
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}
