package admission

import (
	"cmp"
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	// assumedItemSize is the estimate for a function that has not produced an item yet.
	assumedItemSize = 1 << 20

	// The starting streams of a function may reserve 1/startDivisor of the headroom.
	startDivisor = 8

	// startInterval is how long reservations hold up other streams. A subscription may not have an item for hours.
	startInterval = 100 * time.Millisecond

	// Steady load is at most one stream per steadyGap on average, and steadyGroup streams at once if their items fit.
	steadyGap   = time.Millisecond
	steadyGroup = 10

	// While its function produces no first items, a stream waits for at most 1/waitDivisor of its timeout. The reservations
	// are then a mere guess, which should not make a call miss its deadline.
	waitDivisor = 20
)

// A StreamPacer paces the start of one function's streams in a process with a hard memory limit. The zero value is ready
// to use.
//
// A function allocates its first item before [Controller.HoldItem] can reject it. If a lock or the garbage collector
// stalls the streams between those two steps, hundreds of items pile up. So each stream reserves its first item before its
// function runs.
//
// Pacing must spread out a burst without limiting steady throughput. So streams that are already spread out skip the
// queue, which would start them in batches. For the others, reservations shrink until no stream waits. Neither applies
// while the node holds many items that have not been read.
type StreamPacer struct {
	mu       sync.Mutex
	itemSize int64        // the size of the latest first item, or 0
	lastItem time.Time    // when the latest first item came
	halvings int          // how often itemSize is halved to give a reservation
	due      time.Time    // when the next stream would arrive if the recent ones had been steadyGap apart
	round    *pacerRound  // nil before the first stream
	waiting  list.List    // the *StreamStarts that wait for a reservation, oldest first
	waking   *StreamStart // has its reservation, but has not been scheduled yet
}

// A pacerRound counts the streams that have started within one startInterval.
type pacerRound struct {
	began             time.Time
	reserved          int64
	started, produced int
	congested         bool        // a large first item came while the node was congested
	timer             *time.Timer // ends the round; nil unless streams are waiting
}

// fits reports whether the round has room for a reservation. One stream always fits, and so do small items.
func (r *pacerRound) fits(size, budget int64) bool {
	return size < minLargeItem || r.reserved == 0 || r.reserved+size <= budget
}

// A StreamStart is the reservation for the first item of a stream.
type StreamStart struct {
	controller *Controller
	pacer      *StreamPacer
	granted    chan struct{}

	// The pacer's mutex guards these fields.
	queued *list.Element
	round  *pacerRound // nil until the reservation is granted
	size   int64
}

// StartStream waits until the process has the memory for the first item of another stream. It returns nil without a hard
// limit. Otherwise the caller must release the result once, after HoldItem has seen the item or the function has returned.
func (c *Controller) StartStream(ctx context.Context, p *StreamPacer) (*StreamStart, *rpcerr.Error) {
	if c.hard == nil {
		return nil, nil
	}
	s := &StreamStart{controller: c, pacer: p}
	p.mu.Lock()
	if p.waiting.Len() == 0 && (p.round == nil || time.Since(p.round.began) >= startInterval) {
		p.nextRound(c.startBudget())
	}
	if size, ok := p.skipQueue(c); ok {
		s.join(p.round, size)
		p.mu.Unlock()
		if size > 0 {
			c.beforeAllocating(resultFactor * size)
		}
		return s, nil
	}
	s.granted = make(chan struct{})
	s.queued = p.waiting.PushBack(s)
	p.grant()
	p.mu.Unlock()
	defer s.wakeNext()
	if !s.wait(ctx) {
		s.Release(0)
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	c.beforeAllocating(resultFactor * s.size)
	return s, nil
}

// skipQueue reports whether a new stream may start at once, and how much it then reserves. The caller holds mu.
func (p *StreamPacer) skipQueue(c *Controller) (size int64, ok bool) {
	size = p.reservation()
	if size < minLargeItem {
		return 0, true
	}
	ahead := p.recordArrival()
	group := min(max(c.headroom().Critical/size, 1), steadyGroup)
	if ahead >= group || c.isCongested() {
		return 0, false
	}
	if !p.round.fits(size, c.startBudget()) {
		// Reservations beyond the budget would starve the streams that wait.
		return 0, true
	}
	return size, true
}

// recordArrival counts a new stream, and returns by how many streams the earlier arrivals are ahead of a steady load. The
// caller holds mu.
func (p *StreamPacer) recordArrival() int64 {
	now := time.Now()
	// The cap makes the pacer forget a burst of any size after one idle interval.
	lead := min(max(p.due.Sub(now), 0), startInterval)
	p.due = now.Add(lead + steadyGap)
	return int64(lead / steadyGap)
}

// wait blocks until s may start. It returns false if ctx ends first.
func (s *StreamStart) wait(ctx context.Context) bool {
	var maxIdle time.Duration
	var idle <-chan time.Time
	if deadline, ok := ctx.Deadline(); ok {
		maxIdle = time.Until(deadline) / waitDivisor
		idle = time.After(maxIdle)
	}
	for {
		select {
		case <-s.granted:
			return true
		case <-ctx.Done():
			return false
		case <-idle:
			if left := s.startIfIdle(maxIdle); left > 0 {
				idle = time.After(left)
			}
		}
	}
}

// startIfIdle starts s without a reservation if its function has produced no first item for maxIdle. Otherwise it returns
// how much of that time is left.
func (s *StreamStart) startIfIdle(maxIdle time.Duration) time.Duration {
	p := s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	if idle := time.Since(p.lastItem); idle < maxIdle {
		return maxIdle - idle
	}
	if s.round == nil {
		p.waiting.Remove(s.queued)
		s.join(p.round, 0)
		close(s.granted)
	}
	return 0
}

// startBudget returns how much the starting streams of one function may reserve. Like results, they keep a part of the
// budget if the application itself has filled the memory.
func (c *Controller) startBudget() int64 {
	return max(c.headroom().Critical/startDivisor, c.hard.MaxInFlightBytes/nodeResultDivisor)
}

// isCongested reports whether unread items take over twice as much as starting streams may reserve. Arguments do not
// count, because fewer streams would not free them.
func (c *Controller) isCongested() bool {
	return c.results.inTransit.Load()+c.results.unsent.Load() > 2*c.startBudget()
}

// AddItemBytes is like AddBytes, for the items that a transport has buffered for a reader.
func (c *Controller) AddItemBytes(quota *Quota, size int64) {
	c.AddBytes(quota, size)
	if c.hard != nil {
		c.results.unsent.Add(size)
	}
}

// wakeNext lets the next stream start, if it was the turn of s. Streams wake each other one by one, so that they start no
// faster than a busy process can run them. Otherwise a stream that waits for a processor would count as idle.
func (s *StreamStart) wakeNext() {
	p := s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waking == s {
		p.waking = nil
		p.grant()
	}
}

// Release ends the reservation. itemSize is the size of the stream's first item, or 0 if it had none.
func (s *StreamStart) Release(itemSize int64) {
	p := s.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.round == nil {
		p.waiting.Remove(s.queued)
	} else {
		s.round.reserved -= s.size
	}
	if itemSize > 0 {
		p.itemSize = itemSize
		p.lastItem = time.Now()
		s.round.produced++
	}
	if itemSize >= minLargeItem && s.controller.isCongested() {
		p.round.congested = true
		p.halvings = 0
	}
	p.grant()
}

// grant wakes the oldest waiting stream if it fits. The caller holds mu.
func (p *StreamPacer) grant() {
	round := p.round
	if p.waiting.Len() == 0 && round.timer != nil {
		round.timer.Stop()
		round.timer = nil
	}
	if p.waiting.Len() == 0 || p.waking != nil {
		return
	}
	s, _ := p.waiting.Front().Value.(*StreamStart)
	size := p.reservation()
	if !round.fits(size, s.controller.startBudget()) {
		p.scheduleNextRound(s.controller)
		return
	}
	p.waiting.Remove(s.queued)
	p.waking = s
	s.join(round, size)
	close(s.granted)
}

// reservation returns how much the next stream must reserve. The caller holds mu.
func (p *StreamPacer) reservation() int64 { return cmp.Or(p.itemSize, assumedItemSize) >> p.halvings }

// join reserves size bytes in a round. The caller holds the pacer's mutex.
func (s *StreamStart) join(round *pacerRound, size int64) {
	s.round = round
	s.size = size
	round.reserved += size
	round.started++
}

// scheduleNextRound makes the waiting streams try again when the round ends. The caller holds mu.
func (p *StreamPacer) scheduleNextRound(c *Controller) {
	round := p.round
	if round.timer != nil {
		return
	}
	elapsed := max(time.Since(round.began), 0)
	round.timer = time.AfterFunc(startInterval-elapsed, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.round == round {
			p.nextRound(c.startBudget())
			p.grant()
		}
	})
}

// nextRound lets the reservations expire, and adjusts the size of the next ones. The caller holds mu.
func (p *StreamPacer) nextRound(budget int64) {
	last := p.round
	p.round = &pacerRound{began: time.Now()}
	if last == nil || last.congested {
		return
	}
	wasPrompt := 2*last.produced > last.started
	wouldHaveFit := int64(last.started)*p.itemSize <= budget
	switch {
	case p.waiting.Len() > 0:
		p.halvings++
	case wasPrompt && wouldHaveFit:
		p.halvings = 0
	}
}
