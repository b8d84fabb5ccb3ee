package gossip_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// These are the costs of things on one core, roughly, as measured with many nodes in
// one process. The goroutines and system calls of a link are most of them.
const (
	eventCost    = 20 * time.Microsecond
	sendCost     = 15 * time.Microsecond
	dialCost     = 400 * time.Microsecond // of each end
	metadataCost = 100 * time.Microsecond // to decode and index 250 offers
	byteCost     = 5 * time.Nanosecond
)

// cores has, for each core, the time from which it is free.
type cores []time.Duration

// use gives work to the core that is free first, slower by a factor, and returns when
// the work is done.
func (c cores) use(now, cost time.Duration, slower int) time.Duration {
	if len(c) == 0 {
		return 0
	}
	first := 0
	for i := range c {
		if c[i] < c[first] {
			first = i
		}
	}
	c[first] = max(c[first], now) + cost*time.Duration(slower)
	return c[first] - now
}

// costOf returns how long a core takes to receive a message.
func costOf(g *wire.Gossip, bytes int) time.Duration {
	return eventCost + time.Duration(bytes)*byteCost + time.Duration(len(g.Metadata))*metadataCost
}

// TestSimSlowCores starts clusters on two cores with seconds of queued work, so that
// everything exceeds the protocol's timeouts. Declaring slow nodes dead would create more
// work and never converge.
//
// This holds if Advance is queued in order with other work. If timers overtake unread
// messages, no tick is late and the machine cannot detect its own stall. -long logs that
// case.
func TestSimSlowCores(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	nodes, slowness := 40, []int{1, 10}
	if *longFlag {
		nodes, slowness = 100, []int{1, 4, 10}
	}
	for _, slow := range slowness {
		w, took := startOnCores(t, nodes, slow, false)
		if took == never || w.oracle.deaths > 0 || w.ideal() > 1.5 {
			t.Error("that was too long, too much, or deadly")
		}
		w.run(30 * sec)
		converge(t, w)
	}
	if *longFlag {
		startOnCores(t, nodes, 4, true)
	}
}

// startOnCores starts nodes at once, and returns how long it took until each node knew
// all others.
func startOnCores(t *testing.T, nodes, slow int, prompt bool) (*world, time.Duration) {
	t.Helper()
	w := newWorld(max(*seedFlag, 1))
	if *eventsFlag {
		w.traces = t.Logf
	}
	w.metadataBytes = catalogBytes
	w.slow, w.prompt, w.cores = slow, prompt, make(cores, 2)
	w.addHosts(nodes)
	for i, h := range w.hosts {
		w.after(time.Duration(i)*ms, func() { h.boot(1, w.urlsOf(0, 1)) })
	}
	w.run(100 * ms)
	took := w.until(2*time.Minute, 10*ms, func() bool { return w.oracle.converged(w.live(), true) })
	t.Logf("%d nodes, cores %d times slower, timers first %t: all know all after %v, %.2f × the bytes of all catalogs, %d deaths; %s",
		nodes, slow, prompt, formatDuration(took), w.ideal(), w.oracle.deaths, w.net.counts())
	return w, took
}

// ideal returns the bytes that were sent as a multiple of the least that is needed:
// each catalog once to each other node.
func (w *world) ideal() float64 {
	n := float64(len(w.hosts))
	return float64(w.net.total()) / (n * (n - 1) * catalogBytes)
}
