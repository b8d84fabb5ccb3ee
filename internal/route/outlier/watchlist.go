package outlier

import "math"

// maxWatched bounds the work of a search for overdue calls. Further calls are judged only when they end.
const maxWatched = 1024

// A watchlist holds the running calls of a process, so that a call that hangs counts as bad before it ends. The list is
// checked whenever another call begins or ends. It needs no timer, because health matters only while the process gets
// calls.
//
// The zero value is empty. Process.mu guards it.
type watchlist struct {
	calls  map[uint64]watch
	lastID uint64
	// checkAt is the time until which expire skips its search: when the next call is due, or up to jitterMargin later.
	checkAt int64
}

// A watch is a running call and the time at which it becomes overdue. It holds a copy, because the owner of a Call may
// move the original.
type watch struct {
	call Call
	due  int64
}

// add adds c and returns its ID, or 0 if the list is full.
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

// remove removes a call and reports whether it was still in the list. If not, expire has recorded it as overdue.
func (l *watchlist) remove(id uint64) bool {
	before := len(l.calls)
	delete(l.calls, id)
	return len(l.calls) < before
}

// expire records the overdue calls as bad, and removes them.
func (l *watchlist) expire(now int64) {
	if now <= l.checkAt {
		return
	}
	next := int64(math.MaxInt64)
	for id, w := range l.calls {
		if due := w.call.due(w.due); now > due {
			delete(l.calls, id)
			w.call.recordOverdue(now)
		} else {
			next = min(next, due)
		}
	}
	l.checkAt = max(next, now+int64(jitterMargin))
}
