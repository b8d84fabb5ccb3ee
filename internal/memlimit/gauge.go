package memlimit

import (
	"io/fs"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A Gauge tracks the headroom of a process that has a hard limit. It samples when work arrives, so it costs an idle process
// nothing. It is safe for concurrent use.
//
// A Gauge changes no setting of the runtime. But if those settings would let garbage exceed the limit, it starts a
// collection shortly before that.
type Gauge struct {
	root   fs.FS
	demand func() int64

	sampledDemand        atomic.Int64 // the demand at the latest sample
	near, critical, free atomic.Int64 // the latest Headroom
	collection           atomic.Int32 // the latest urgency
	interval             atomic.Int64 // the average number of bytes between samples; always positive

	background sync.WaitGroup

	mu        sync.Mutex
	allowance Allowance
	estimator estimator
	refreshed time.Time // when the limits were last read
	closed    bool

	// Each channel is nil unless its background task is running, and is closed when the task ends.
	collecting, refreshing chan struct{}
}

const (
	// samplesPerSlack is the number of samples within the memory that is certainly free, and samplesPerLimit is the greatest
	// number within all available memory. A sample takes a few microseconds.
	samplesPerSlack = 32
	samplesPerLimit = 1024

	refreshInterval = 200 * time.Millisecond

	largeAllocation = 64 << 10
)

// NewGauge returns a gauge for the result of [Find]. demand returns a generous guess at the memory of the running requests.
// The caller must close the gauge.
func NewGauge(root fs.FS, a Allowance, demand func() int64) *Gauge {
	g := &Gauge{root: root, demand: demand, allowance: a, refreshed: time.Now()}
	g.sample()
	return g
}

// Headroom returns the latest estimate, less the growth of the demand since then. Under overload, a sample can wait long for
// a processor, so the estimate alone would be stale when it matters most. demand may be inexact.
func (g *Gauge) Headroom(demand int64) Headroom {
	growth := max(demand-g.sampledDemand.Load(), 0)
	return Headroom{g.near.Load() - growth, g.critical.Load() - growth, g.free.Load() - growth}
}

// Notice announces that about size bytes are being allocated or freed, and may update the estimate. It samples at random,
// because a counter would be written by all processors. The caller must hold no lock that the demand function takes.
func (g *Gauge) Notice(size int64) {
	if rand.Int64N(g.interval.Load()) < size {
		g.sample()
	}
}

// AwaitCollection waits for the running collection if there is too much garbage to allocate size bytes. Busy goroutines
// would otherwise outrun the collection, because the runtime sees no need to slow them down. The caller must hold no lock.
func (g *Gauge) AwaitCollection(size int64) {
	threshold := atOnce
	if size >= largeAllocation {
		threshold = beforeLarge
	}
	if urgency(g.collection.Load()) < threshold {
		return
	}
	g.mu.Lock()
	done := g.collecting
	g.mu.Unlock()
	if done != nil {
		<-done
	}
}

// sample updates the estimate, and starts the background tasks that are due.
func (g *Gauge) sample() {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := sample{demand: g.demand(), runtimeStats: readRuntime(), at: time.Now()}
	a := g.estimator.assess(g.allowance, now)
	g.near.Store(a.Near)
	g.critical.Store(a.Critical)
	g.free.Store(a.Free)
	g.collection.Store(int32(a.collection))
	g.sampledDemand.Store(now.demand)
	g.interval.Store(max(a.slack/samplesPerSlack, g.allowance.Basis()/samplesPerLimit, 1))
	if a.collection >= soon {
		g.start(&g.collecting, runtime.GC)
	}
	if now.at.Sub(g.refreshed) >= refreshInterval {
		g.refreshed = now.at
		g.start(&g.refreshing, g.refresh)
	}
}

// start runs a task in the background, unless it is running already. The caller holds mu.
func (g *Gauge) start(running *chan struct{}, task func()) {
	if g.closed || *running != nil {
		return
	}
	done := make(chan struct{})
	*running = done
	g.background.Go(func() {
		defer close(done)
		task()
		g.mu.Lock()
		*running = nil
		g.mu.Unlock()
		g.sample()
	})
}

// refresh reads the limits again, because workers grow and containers can be resized.
func (g *Gauge) refresh() {
	if a := Find(g.root); a.Limit > 0 { // reading fails while the process has no free file descriptor
		g.mu.Lock()
		defer g.mu.Unlock()
		g.allowance = a
	}
}

// Close waits for the background tasks, and prevents further ones.
func (g *Gauge) Close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.background.Wait()
}
