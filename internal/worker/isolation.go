package worker

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A suspect shares a worker once it has waited for long enough, because most crashes are not caused by any call.
const (
	// That is half the time to the call's deadline, or defaultIsolationWait if it has none.
	defaultIsolationWait = time.Minute

	// More than maxIsolated suspects would take too long one at a time. Each then waits twice as long as it had run, within
	// these limits. So the likeliest cause is still tried alone, and has time to crash its worker.
	maxIsolated    = 32
	minCrowdedWait = 250 * time.Millisecond
	maxCrowdedWait = time.Second
)

// maxHeadStart limits the delay of a suspect that had run for long. The calls of a worker fail all at once, and without it the
// free workers would go to any of them.
const maxHeadStart = 50 * time.Millisecond

// yieldInterval is how often a nested suspect looks for a worker whose suspects only wait for nested calls of their own.
// Two outer calls may otherwise each hold the worker that the other one needs, on any two nodes.
const yieldInterval = 250 * time.Millisecond

// A suspect is a call whose worker has crashed, or that is nested in such a call. It fails if a second one does;
// see [rpcerr.MaxCrashes].
type suspect struct {
	group   *group
	request slotRequest
	call    *callState
	started time.Time // its lost attempt; zero if that was on another node
	hedges  uint64    // isolation.hedges when it began to wait
	passes  bool      // it may run beside calls that wait for nested ones; guarded by isolation.mu

	worker   *Worker       // set on admission; nil if no worker is eligible
	admitted chan struct{} // closed on admission
}

// A hedgedAttempt is a running attempt of a hedged call.
type hedgedAttempt struct {
	number uint64
	call   *callState
}

// isolation gives each worker one suspect at a time, with the calls that are nested in it. Otherwise the calls that ran beside
// a fatal one would follow it to the next worker, and fail with it. Other calls prefer other workers, but are not held up.
// The zero value is ready to use.
type isolation struct {
	mu      sync.Mutex // acquired before group.mu
	running map[*Worker][]*suspect

	// A hedged call may have lost its other attempt in the same crash as a suspect, so a suspect also waits for the hedged
	// attempts that began before it.
	hedged map[*Worker][]hedgedAttempt // in ascending order
	hedges uint64                      // the latest number

	// The call that started last before a crash is its likeliest cause, so it comes first, and does not end up among those
	// that share a worker. The node's limit on calls in flight bounds the length.
	waiting []*suspect

	turnEnded chan struct{} // see tryTurn; nil if no call waits for its turn
}

// admit waits until s has a worker, or there is none that it could use. Unless it fails, the caller must call release.
func (i *isolation) admit(ctx context.Context, s *suspect) *rpcerr.Error {
	s.admitted = make(chan struct{})
	var ran time.Duration
	switch {
	case !s.started.IsZero():
		ran = time.Since(s.started)
	case s.nested(): // it comes first, because its caller holds a worker
		s.started = time.Now()
	}
	s.wait(ctx, min(ran/16, maxHeadStart))
	i.enqueue(s)
	limit := patience(ctx)
	first := min(max(2*ran, minCrowdedWait), maxCrowdedWait)
	if ended := i.await(ctx, s, min(first, limit)); !ended && !i.crowded() {
		i.await(ctx, s, limit-first)
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	at := slices.Index(i.waiting, s)
	if at < 0 {
		return nil
	}
	i.waiting = slices.Delete(i.waiting, at, at+1)
	if ctx.Err() != nil {
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	i.assign(s, i.choose(s))
	return nil
}

// patience returns how long a suspect may wait for its turn.
func patience(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline) / 2
	}
	return defaultIsolationWait
}

func (s *suspect) nested() bool { return s.call.lineage().Depth > 0 }

// await waits for the turn of s for at most d, and reports whether s was admitted or ctx is done.
func (i *isolation) await(ctx context.Context, s *suspect, d time.Duration) (ended bool) {
	if !s.nested() {
		return s.wait(ctx, d)
	}
	for ; d > 0; d -= yieldInterval {
		if ended := s.wait(ctx, min(d, yieldInterval)); ended {
			return true
		}
		i.pass(s)
	}
	return false
}

// pass lets s run beside calls that wait for nested ones, and admits it if it has no other rivals.
func (i *isolation) pass(s *suspect) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s.passes = true
	if at := slices.Index(i.waiting, s); at >= 0 && i.tryAdmit(s) {
		i.waiting = slices.Delete(i.waiting, at, at+1)
	}
}

// enqueue admits s, or else adds it to those that wait.
func (i *isolation) enqueue(s *suspect) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s.hedges = i.hedges
	if admitted := i.tryAdmit(s); !admitted {
		at := sort.Search(len(i.waiting), func(n int) bool { return i.waiting[n].started.Before(s.started) })
		i.waiting = slices.Insert(i.waiting, at, s)
	}
}

// wait waits for at most d, and reports whether s was admitted or ctx is done.
func (s *suspect) wait(ctx context.Context, d time.Duration) (ended bool) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-s.admitted:
	case <-ctx.Done():
	case <-timer.C:
		return false
	}
	return true
}

// crowded reports whether there are more than maxIsolated suspects. Those of one tree count as one.
func (i *isolation) crowded() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	n := 0
	trees := make(map[uint32]bool)
	count := func(suspects []*suspect) {
		for at := 0; at < len(suspects) && n <= maxIsolated; at++ {
			if tree := suspects[at].call.lineage().Tree; tree == 0 || !trees[tree] {
				trees[tree] = true
				n++
			}
		}
	}
	count(i.waiting)
	for _, running := range i.running {
		count(running)
	}
	return n > maxIsolated
}

// release ends the turn of an admitted suspect.
func (i *isolation) release(s *suspect) {
	if s.worker == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.removeNeighbors(s.call)
	i.running[s.worker] = slices.DeleteFunc(i.running[s.worker], func(other *suspect) bool { return other == s })
	if len(i.running[s.worker]) > 0 {
		return
	}
	delete(i.running, s.worker)
	s.worker.isolating.Store(false)
	i.admitNext()
}

// beginHedged records that w runs a hedged attempt, and returns its number for endHedged.
func (i *isolation) beginHedged(w *Worker, call *callState) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.hedged == nil {
		i.hedged = make(map[*Worker][]hedgedAttempt)
	}
	i.hedges++
	i.hedged[w] = append(i.hedged[w], hedgedAttempt{i.hedges, call})
	return i.hedges
}

// endHedged undoes beginHedged.
func (i *isolation) endHedged(w *Worker, number uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	at := i.hedgedBefore(w, number)
	i.removeNeighbors(i.hedged[w][at].call)
	i.hedged[w] = slices.Delete(i.hedged[w], at, at+1)
	if len(i.hedged[w]) == 0 {
		delete(i.hedged, w)
	}
	if at == 0 && len(i.running[w]) == 0 {
		i.admitNext()
	}
}

// hedgedBefore returns how many hedged attempts on w have a lower number. The caller holds i.mu.
func (i *isolation) hedgedBefore(w *Worker, number uint64) int {
	n, _ := slices.BinarySearchFunc(i.hedged[w], number, func(h hedgedAttempt, n uint64) int { return cmp.Compare(h.number, n) })
	return n
}

// admitNext admits the first suspect that need not wait any more. The caller holds i.mu.
func (i *isolation) admitNext() {
	if next := slices.IndexFunc(i.waiting, i.tryAdmit); next >= 0 {
		i.waiting = slices.Delete(i.waiting, next, next+1)
	}
}

// dispatch admits the suspects that need not wait any more. It must follow every change of a group's members.
func (i *isolation) dispatch() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.waiting = slices.DeleteFunc(i.waiting, i.tryAdmit)
}

// rivals returns the number of calls on w that s should not run beside. The caller holds i.mu.
func (i *isolation) rivals(s *suspect, w *Worker) int {
	earlier := i.hedgedBefore(w, s.hedges+1)
	n := len(i.running[w]) + earlier
	if !s.nested() {
		return n
	}
	for _, other := range i.running[w] {
		if s.tolerates(other.call) {
			n--
		}
	}
	for _, other := range i.hedged[w][:earlier] {
		if s.tolerates(other.call) {
			n--
		}
	}
	return n
}

// tolerates reports whether a nested suspect may run beside another call. See blame for one that waits.
func (s *suspect) tolerates(other *callState) bool {
	return s.call.lineage().SameTree(other.lineage()) || s.passes && other.awaitsNested()
}

// tryAdmit admits s unless it has rivals on all its workers, and reports whether it has. The caller holds i.mu.
func (i *isolation) tryAdmit(s *suspect) bool {
	w := i.choose(s)
	if i.rivals(s, w) > 0 {
		return false
	}
	i.addNeighbors(s, w)
	i.assign(s, w)
	return true
}

// choose returns the best of the eligible workers that have the fewest rivals, or nil. The caller holds i.mu.
func (i *isolation) choose(s *suspect) *Worker {
	g := s.group
	g.mu.Lock()
	defer g.mu.Unlock()
	var best *member
	fewest := 0
	for _, m := range g.members {
		n := i.rivals(s, m.worker)
		if m.eligible(s.request) && (best == nil || n < fewest || n == fewest && s.request.prefers(m, best)) {
			best = m
			fewest = n
		}
	}
	if best == nil {
		return nil
	}
	return best.worker
}

// assign admits s to w, which may be nil. The caller holds i.mu.
func (i *isolation) assign(s *suspect, w *Worker) {
	s.worker = w
	close(s.admitted)
	if w == nil {
		return
	}
	if i.running == nil {
		i.running = make(map[*Worker][]*suspect)
	}
	i.running[w] = append(i.running[w], s)
	w.isolating.Store(true)
}
