package worker

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A suspect shares a worker once it has waited for long enough, because most crashes are not caused by any call.
const (
	// That is half the time to the call's deadline, or defaultIsolationWait if it has none.
	defaultIsolationWait = time.Minute

	// maxNestedWait limits it for a nested call, whose own caller may have the turn that it waits for.
	maxNestedWait = 10 * time.Second

	// More than maxIsolated suspects would take too long one at a time. Each then waits twice as long as it had run, within
	// these limits. So the likeliest cause is still tried alone, and has time to crash its worker.
	maxIsolated    = 32
	minCrowdedWait = 250 * time.Millisecond
	maxCrowdedWait = time.Second
)

// maxHeadStart limits the delay of a suspect that had run for long. The calls of a worker fail all at once, and without it the
// free workers would go to any of them.
const maxHeadStart = 50 * time.Millisecond

// A suspect is a call whose worker has crashed. It fails if a second one does; see [rpcerr.MaxCrashes].
type suspect struct {
	group   *group
	request slotRequest
	started time.Time // its lost attempt; zero if that was on another node
	lineage func() registry.Lineage
	hedges  uint64 // isolation.hedges when it began to wait

	worker   *Worker       // set on admission; nil if no worker is eligible
	admitted chan struct{} // closed on admission
}

// isolation gives each worker one suspect at a time. Otherwise the calls that ran beside a fatal one would follow it to the
// next worker, and fail with it. Other calls are not held up. The zero value is ready to use.
type isolation struct {
	mu      sync.Mutex // acquired before group.mu
	running map[*Worker][]*suspect

	// A hedged call may have lost its other attempt in the same crash as a suspect, so a suspect also waits for the hedged
	// attempts that began before it.
	hedged map[*Worker][]uint64 // the numbers of the running ones, in ascending order
	hedges uint64               // the latest number

	// The call that started last before a crash is its likeliest cause, so it comes first, and does not end up among those
	// that share a worker. The node's limit on calls in flight bounds the length.
	waiting []*suspect
}

// admit waits until s has a worker, or there is none that it could use. Unless it fails, the caller must call release.
func (i *isolation) admit(ctx context.Context, s *suspect) *rpcerr.Error {
	s.admitted = make(chan struct{})
	var ran time.Duration
	if !s.started.IsZero() {
		ran = time.Since(s.started)
	}
	s.wait(ctx, min(ran/16, maxHeadStart))
	i.enqueue(s)
	limit := s.patience(ctx)
	first := min(max(2*ran, minCrowdedWait), maxCrowdedWait)
	if ended := s.wait(ctx, min(first, limit)); !ended && !i.crowded() {
		s.wait(ctx, limit-first)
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

// patience returns how long s may wait for its turn.
func (s *suspect) patience(ctx context.Context) time.Duration {
	limit := defaultIsolationWait
	if deadline, ok := ctx.Deadline(); ok {
		limit = time.Until(deadline) / 2
	}
	if s.lineage().Nested {
		return min(limit, maxNestedWait)
	}
	return limit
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

// crowded reports whether there are more than maxIsolated suspects.
func (i *isolation) crowded() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	n := len(i.waiting)
	for _, running := range i.running {
		n += len(running)
	}
	return n > maxIsolated
}

// lineages returns those of the suspects on w, and on the other workers.
func (i *isolation) lineages(w *Worker) (here, elsewhere map[registry.Lineage]bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	here = make(map[registry.Lineage]bool)
	elsewhere = make(map[registry.Lineage]bool)
	for other, running := range i.running {
		set := elsewhere
		if other == w {
			set = here
		}
		for _, s := range running {
			set[s.lineage()] = true
		}
	}
	return here, elsewhere
}

// release ends the turn of an admitted suspect.
func (i *isolation) release(s *suspect) {
	if s.worker == nil {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.running[s.worker] = slices.DeleteFunc(i.running[s.worker], func(other *suspect) bool { return other == s })
	if len(i.running[s.worker]) > 0 {
		return
	}
	delete(i.running, s.worker)
	i.admitNext()
}

// beginHedged records that w runs a hedged attempt, and returns its number for endHedged.
func (i *isolation) beginHedged(w *Worker) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.hedged == nil {
		i.hedged = make(map[*Worker][]uint64)
	}
	i.hedges++
	i.hedged[w] = append(i.hedged[w], i.hedges)
	return i.hedges
}

// endHedged undoes beginHedged.
func (i *isolation) endHedged(w *Worker, number uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	at, _ := slices.BinarySearch(i.hedged[w], number)
	i.hedged[w] = slices.Delete(i.hedged[w], at, at+1)
	if len(i.hedged[w]) == 0 {
		delete(i.hedged, w)
	}
	if at == 0 && len(i.running[w]) == 0 {
		i.admitNext()
	}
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
	earlier, _ := slices.BinarySearch(i.hedged[w], s.hedges+1)
	return len(i.running[w]) + earlier
}

// tryAdmit admits s unless it has rivals on all its workers, and reports whether it has. The caller holds i.mu.
func (i *isolation) tryAdmit(s *suspect) bool {
	w := i.choose(s)
	if i.rivals(s, w) > 0 {
		return false
	}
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
}
