package observe

import (
	"log/slog"
	"sync"
	"time"
)

const (
	// overdueAfter is the time after the end of its context at which a call counts as
	// overdue: functions that watch their context have returned by then.
	overdueAfter = time.Second

	// overdueAgain is the shortest pause between two log lines about one function.
	overdueAgain = time.Minute
)

// Watchdog knows the calls whose context has ended while their function still runs, and
// logs those that do not return soon. Calls that end before their context cost nothing
// here.  It is safe for concurrent use.
type Watchdog struct {
	log *slog.Logger

	mu        sync.Mutex
	functions map[string]*overdueFunction // by name
	timer     *time.Timer                 // calls look every overdueAfter; nil while functions is empty
	closed    bool
}

// NewWatchdog returns an Overdue that logs to log.
func NewWatchdog(log *slog.Logger) *Watchdog { return &Watchdog{log: log} }

// overdueFunction is a function with calls whose context has ended, now or a short time
// ago.
type overdueFunction struct {
	calls  map[*overdueCall]struct{} // the calls that still run
	warned time.Time                 // when the last warning was logged; zero if none was

	told    bool          // a warning was logged, so the end of the last call is logged too
	late    int           // how many overdue calls have returned since calls was last empty
	longest time.Duration // how long the longest of them ran after the end of its context
}

// overdueCall is a call whose context has ended.
type overdueCall struct {
	function string
	request  string
	since    time.Time // when its context ended
}

// Watch notes that the context of a call has ended while its function still runs. The
// caller must call returned once, when the function has returned.
func (o *Watchdog) Watch(function, request string) (returned func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return func() {}
	}
	if o.functions == nil {
		o.functions = make(map[string]*overdueFunction)
	}
	f := o.functions[function]
	if f == nil {
		f = &overdueFunction{calls: make(map[*overdueCall]struct{})}
		o.functions[function] = f
	}
	call := &overdueCall{function, request, time.Now()}
	f.calls[call] = struct{}{}
	if o.timer == nil {
		o.timer = time.AfterFunc(overdueAfter, o.look)
	}
	return func() { o.returned(call) }
}

// returned removes a call. After a warning about the function, it logs the return of the
// last call only: a thousand calls of one function are not worth a thousand lines.
func (o *Watchdog) returned(call *overdueCall) {
	took := time.Since(call.since)
	o.mu.Lock()
	f := o.functions[call.function]
	if f == nil { // closed
		o.mu.Unlock()
		return
	}
	delete(f.calls, call)
	if took >= overdueAfter {
		f.late++
		f.longest = max(f.longest, took)
	}
	if len(f.calls) > 0 {
		o.mu.Unlock()
		return
	}
	tell, late, longest := f.told, f.late, f.longest
	f.told, f.late, f.longest = false, 0, 0
	o.mu.Unlock()
	if tell {
		o.log.Info("function returned after its context had ended", "function", call.function, "calls", late,
			"request", call.request, "longest", longest)
	}
}

// look logs warnings about functions with overdue calls, and forgets functions that have
// had none for overdueAgain. It sets the timer again if functions remain.
func (o *Watchdog) look() {
	o.mu.Lock()
	now := time.Now()
	var lines []func()
	for name, f := range o.functions {
		n, oldest := f.overdue(now)
		switch {
		case n > 0 && now.Sub(f.warned) >= overdueAgain:
			f.warned, f.told = now, true
			lines = append(lines, func() {
				o.log.Warn("function ignores the end of its context", "function", name, "calls", n,
					"request", oldest.request, "for", now.Sub(oldest.since))
			})
		case len(f.calls) == 0 && now.Sub(f.warned) >= overdueAgain:
			delete(o.functions, name)
		}
	}
	if len(o.functions) == 0 || o.closed {
		o.timer = nil
	} else {
		o.timer.Reset(overdueAfter)
	}
	o.mu.Unlock()
	for _, line := range lines {
		line()
	}
}

// overdue returns the number of overdue calls of the function, and the oldest of them.
func (f *overdueFunction) overdue(now time.Time) (n int, oldest *overdueCall) {
	for call := range f.calls {
		if now.Sub(call.since) < overdueAfter {
			continue
		}
		n++
		if oldest == nil || call.since.Before(oldest.since) {
			oldest = call
		}
	}
	return n, oldest
}

// Count returns the number of overdue calls by function, or nil if there are none.
func (o *Watchdog) Count() map[string]int {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	var counts map[string]int
	for name, f := range o.functions {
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

// Close forgets all calls: a node that has stopped logs no more about them.
func (o *Watchdog) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.functions = nil
	if o.timer != nil {
		o.timer.Stop()
		o.timer = nil
	}
}
