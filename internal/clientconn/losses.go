package clientconn

import (
	"maps"
	"sync"
	"time"
)

// crashLoopPeriod is the time within which a second lost link to one URL suggests that its node keeps crashing.
const crashLoopPeriod = time.Minute

// losses decides whether the requests of a lost link may be resent without paying for it from the retry budget.
//
// Moving the requests of a crashed node adds no load to the cluster, so any number may move. But if a node keeps crashing,
// perhaps because of those requests, resending them all would be a retry storm. The zero value is ready for concurrent use.
type losses struct {
	mu     sync.Mutex
	latest map[string]time.Time // when a link to each URL was last lost
}

// A lossVerdict is the decision about one link. It is guarded by losses.mu.
type lossVerdict struct{ decided, isolated bool }

// isIsolated reports whether cl, which has been lost, is the first such link to its URL in a while.
func (l *losses) isIsolated(cl *clientLink) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !cl.loss.decided {
		if l.latest == nil {
			l.latest = make(map[string]time.Time)
		}
		maps.DeleteFunc(l.latest, func(_ string, at time.Time) bool { return time.Since(at) > crashLoopPeriod })
		_, repeated := l.latest[cl.url]
		cl.loss = lossVerdict{decided: true, isolated: !repeated}
		l.latest[cl.url] = time.Now()
	}
	return cl.loss.isolated
}
