package outlier

import "math"

// maxWatched bounds the work of a search for overdue calls. Further calls are judged only when they end.
const maxWatched = 1024

// A watchlist finds the overdue calls of a process. It needs no timer: they matter only while the process gets further calls.
// The zero value is empty. The lock of the process guards it.
type watchlist struct {
	calls   map[uint64]watch
	lastID  uint64
	checkAt int64 // no call is due much earlier
}

// A watch has a copy of a call, because the original may move.
type watch struct {
	call Call
	due  int64
}

// add returns the ID under which it has added c, or 0 if the list is full.
func (l *watchlist) add(c *Call, due int64) uint64 {
	if len(l.calls) >= maxWatched {
		return 0
	}
	if l.calls == nil {
		l.calls = make(map[uint64]watch)
	}
	l.lastID++
	l.calls[l.lastID] = watch{*c, due}
	l.checkAt = min(l.checkAt, due)
	return l.lastID
}

// postpone changes when a call is due, if it is in the list.
func (l *watchlist) postpone(id uint64, due int64) {
	if w, ok := l.calls[id]; ok {
		w.due = due
		l.calls[id] = w
	}
}

// remove reports whether the call was still in the list.
func (l *watchlist) remove(id uint64) bool {
	before := len(l.calls)
	delete(l.calls, id)
	return len(l.calls) < before
}

// expire blames and removes the calls that are overdue.
func (l *watchlist) expire(now int64) {
	if now <= l.checkAt {
		return
	}
	next := int64(math.MaxInt64)
	for id, w := range l.calls {
		if due := w.call.due(w.due); now > due {
			delete(l.calls, id)
			w.call.blameOverdue(now)
		} else {
			next = min(next, due)
		}
	}
	l.checkAt = max(next, now+int64(noise))
}
