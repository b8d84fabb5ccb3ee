package gossip_test

import (
	"runtime"
	"slices"
	"time"
)

const (
	sec = time.Second
	ms  = time.Millisecond
)

// scenario is a cluster with a series of events, and what was measured of it.
type scenario struct {
	w       *world
	metrics metrics
	log     func(format string, args ...any)
}

// metrics are the measurements of a scenario. Each duration is a time to convergence, or
// never.
type metrics struct {
	nodes             int
	mixed             bool          // some nodes can't be dialed
	headers, metadata time.Duration // of a mass join: headers after the last start, then metadata after that
	ideal             float64       // bytes of the join, as a multiple of each catalog once to each other node
	idle              float64       // bytes a second for each node
	idleFrames        float64
	change, full      time.Duration // the median of small changes; one change of a whole catalog
	crash, freeze     time.Duration // median
	powerOff          time.Duration
	leave             time.Duration
	back              time.Duration // of all nodes that went, after they were started again
	stallDeaths       int
	split, heal       time.Duration
	island, joins     time.Duration // three nodes cut off from the rest; the island healed
	massCrash         time.Duration
	massOff           time.Duration
	rolling           time.Duration
	links             float64
	maxLinks          int
	wronged           int
	failures          []string
	heap              float64 // MB in use when idle, including the simulator's own
	simulated, ran    time.Duration
}

// catalogBytes is the size of a catalog in the scenarios: about 250 functions.
const catalogBytes = 7000

// newScenario returns a cluster that has not started. If it is mixed, a fifth of the
// nodes can't be dialed, and a tenth advertises a wrong URL.
func newScenario(seed uint64, nodes int, mixed bool, log func(string, ...any)) *scenario {
	s := &scenario{w: newWorld(seed), log: log}
	s.w.metadataBytes = catalogBytes
	s.w.addHosts(nodes)
	s.metrics.nodes, s.metrics.mixed = nodes, mixed
	for i, h := range s.w.hosts {
		switch {
		case !mixed || i < 2 || i == nodes-1: // the seeds
		case i%5 == 2:
			h.hide()
		case i%10 == 4:
			h.advertiseWrongURL(i%20 == 4)
		}
	}
	return s
}

// all runs all steps, in an order in which each leaves a healthy cluster.
func (s *scenario) all() metrics {
	began := time.Now()
	type step struct {
		name string
		do   func()
	}
	steps := []step{
		{"mass join", s.join},
		{"idle", s.idle},
		{"changes", s.changes},
		{"goodbyes", s.departures},
		{"loaded cores", s.loaded},
		{"stalls", s.stalls},
		{"partition", s.partition},
	}
	if s.metrics.nodes <= 300 { // in larger clusters each of these takes many minutes
		steps = append(steps,
			step{"island", s.island},
			step{"one in part", s.partial},
			step{"flapping link", s.flap},
			step{"mass crash", s.massCrash},
			step{"rolling restart", s.rolling},
		)
	}
	for _, step := range steps {
		s.w.net.resetCounts()
		from := s.w.now
		step.do()
		s.log("%d nodes, %s, %v: %s", s.metrics.nodes, step.name, (s.w.now - from).Round(ms), s.w.net.counts())
		if len(s.w.oracle.failures) > 0 {
			break // later steps would only fail for the same reason
		}
	}
	s.metrics.failures, s.metrics.wronged = s.w.oracle.failures, s.w.oracle.wronged
	s.metrics.simulated, s.metrics.ran = s.w.now, time.Since(began)
	return s.metrics
}

// settle waits until the given processes know exactly each other.
func (s *scenario) settle(group []*process, metadata bool, limit, step time.Duration, what string) time.Duration {
	took := s.w.until(limit, step, func() bool { return s.w.oracle.converged(group, metadata) })
	if took == never {
		s.w.oracle.fail("%s: no agreement within %v:%s", what, limit, s.w.oracle.report(group))
	}
	return took
}

func (s *scenario) pick() *process {
	live := s.w.live()
	return live[s.w.rng.IntN(len(live))]
}

func (s *scenario) except(p *process) []*process {
	return slices.DeleteFunc(s.w.live(), func(q *process) bool { return p == q })
}

// join starts all nodes within a second; each knows two others.
func (s *scenario) join() {
	w := s.w
	last := time.Duration(0)
	for _, h := range w.hosts {
		start := w.randDuration(sec)
		last = max(last, start)
		w.after(start, func() { h.boot(1, w.urlsOf(0, 1)) })
	}
	w.run(last)
	s.metrics.headers = s.settle(w.live(), false, time.Minute, 10*ms, "headers of a mass join")
	s.metrics.metadata = s.settle(w.live(), true, time.Minute, 10*ms, "metadata of a mass join")
	s.metrics.ideal = w.ideal()
	w.run(25 * sec)
}

func (s *scenario) idle() {
	w := s.w
	const while = 20
	w.run(while * sec)
	frames := int64(0)
	for _, f := range w.net.frames {
		frames += f
	}
	n := float64(len(w.hosts))
	s.metrics.idle = float64(w.net.total()) / while / n
	s.metrics.idleFrames = float64(frames) / while / n
	for _, p := range w.live() {
		s.metrics.links += float64(len(p.links)) / n
		s.metrics.maxLinks = max(s.metrics.maxLinks, len(p.links))
	}
	w.oracle.checkLimits(w.live())
	var mem runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&mem)
	s.metrics.heap = float64(mem.HeapInuse) / 1e6
}

func (s *scenario) changes() {
	w := s.w
	var took []time.Duration
	for range 5 {
		w.run(w.randDuration(sec))
		s.pick().change(true)
		took = append(took, s.settle(w.live(), true, 10*sec, ms, "a small change"))
	}
	s.metrics.change = median(took)
	s.pick().change(false)
	s.metrics.full = s.settle(w.live(), true, 10*sec, ms, "a change of all")
	w.run(3 * sec)
}

// departures stops nodes in every possible way and restarts them.
func (s *scenario) departures() {
	w := s.w
	var gone []*host
	let := func(times int, step time.Duration, what string, go1 func(*process)) time.Duration {
		var took []time.Duration
		for range times {
			p := s.pick()
			for len(p.host.urls) != 1 { // with any other number of URLs a crash is no refusal, and takes as long as silence
				p = s.pick()
			}
			gone = append(gone, p.host)
			others := s.except(p)
			go1(p)
			took = append(took, s.settle(others, false, 30*sec, step, what))
			w.run(3 * sec)
		}
		return median(took)
	}
	s.metrics.crash = let(3, ms, "a crash", (*process).crash)
	s.metrics.freeze = let(2, 10*ms, "a frozen host", func(p *process) { p.freeze(0) })
	s.metrics.powerOff = let(1, 10*ms, "a host without power", (*process).powerOff)
	s.metrics.leave = let(2, ms, "a leave", (*process).leave)
	for _, h := range gone {
		if h.process != nil {
			h.process.crash()
		}
		h.boot(7, w.urlsOf(0, 1))
	}
	s.metrics.back = s.settle(w.live(), true, 30*sec, 5*ms, "those that come back")
	w.run(10 * sec)
}

func median(d []time.Duration) time.Duration {
	d = slices.Sorted(slices.Values(d))
	return d[len(d)/2]
}
