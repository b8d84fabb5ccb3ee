package memlimit

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// samplesPerUnused is the number of samples while the memory that is certainly unused gets allocated. A sample takes a
	// few microseconds.
	samplesPerUnused = 64

	// refreshInterval is how often a busy process reads its limits again, because workers grow and containers can be resized.
	refreshInterval = 200 * time.Millisecond

	// recountInterval is the age from which [Gauge.Recount] distrusts the latest garbage collection.
	recountInterval = time.Second
)

// A Gauge measures how much memory a process with a hard limit has left. It samples when work arrives, so it costs an idle
// process nothing. It is safe for concurrent use, and none of its methods but Close waits.
//
// A Gauge changes no setting of the runtime. But if those settings would let garbage exceed the limit, it starts a
// collection in the background before that.
type Gauge struct {
	find      func() Allowance
	footprint func() int64
	latest    atomic.Pointer[Reading]

	background sync.WaitGroup

	mu         sync.Mutex
	allowance  Allowance
	estimator  estimator
	refreshed  time.Time // when the limits were last read
	refreshing bool
	closed     bool

	collection chan struct{} // closed when the latest collection that the gauge has started is complete
	nextCycle  int64         // the number of collections from which the gauge may start another
}

// NewGauge returns a gauge, which the caller must close. It returns nil if find, which is called from time to time, finds
// no limit. footprint returns the memory that the running requests account for.
func NewGauge(find func() Allowance, footprint func() int64) *Gauge {
	a := find()
	if a.Limit == 0 {
		return nil
	}
	g := &Gauge{find: find, footprint: footprint, allowance: a, refreshed: time.Now()}
	g.sample(0)
	return g
}

// Read returns the latest reading, less the growth of the footprint since then. footprint may be too high.
//
// size announces an allocation. Read measures again with a probability that grows with size, because a counter would be
// written by all processors. The caller must hold no lock that the gauge's footprint function takes.
func (g *Gauge) Read(footprint, size int64) Reading {
	r := g.latest.Load()
	if rand.Int64N(max(r.Unused, r.Negligible())/samplesPerUnused+1) < size {
		return g.Measure()
	}
	return r.at(footprint)
}

// Measure is like Read, but always measures. If another goroutine is doing so, Measure does not wait for it: goroutines
// that queue here with a result in hand would let all others allocate theirs.
func (g *Gauge) Measure() Reading {
	footprint := g.footprint()
	if g.mu.TryLock() {
		g.sample(footprint)
		g.mu.Unlock()
	}
	return g.latest.Load().at(footprint)
}

// Recount starts a garbage collection unless there has just been one. Only a collection shows that the application has
// dropped data, and a process that rejects its work may allocate too little to cause one.
func (g *Gauge) Recount() {
	if !g.mu.TryLock() {
		return
	}
	defer g.mu.Unlock()
	if time.Since(g.estimator.collectedAt) >= recountInterval {
		g.collect()
	}
}

// sample updates the reading, and starts the background tasks that are due. The caller holds mu.
func (g *Gauge) sample(footprint int64) {
	now := sample{footprint: footprint, runtimeStats: readRuntime(), at: time.Now()}
	r, collect := g.estimator.read(g.allowance, now)
	if collect {
		g.collect()
		if r.Unused < r.Free/4+2*r.Negligible() { // until then, work goes on beside the collection
			r.Collection = g.collection
		}
	}
	g.latest.Store(&r)
	if now.at.Sub(g.refreshed) >= refreshInterval && !g.refreshing && !g.closed {
		g.refreshing = true
		g.background.Go(g.refresh)
	}
}

// collect starts a collection, unless the gauge has started one since the latest has ended. The caller holds mu.
func (g *Gauge) collect() {
	cycles := g.estimator.previous.cycles
	if g.closed || cycles < g.nextCycle {
		return
	}
	g.nextCycle = cycles + 1
	done := make(chan struct{})
	g.collection = done
	g.background.Go(func() {
		runtime.GC()
		close(done)
	})
}

// refresh reads the limits again.
func (g *Gauge) refresh() {
	a := g.find()
	g.mu.Lock()
	defer g.mu.Unlock()
	if a.Limit > 0 { // reading fails while the process has no free file descriptor
		g.allowance = a.after(g.allowance)
	}
	g.refreshed = time.Now()
	g.refreshing = false
}

// Close waits for the background tasks, and prevents further ones.
func (g *Gauge) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.background.Wait()
}
