package gossip_test

import (
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// stableCluster returns a converged cluster.
func stableCluster(t *testing.T, nodes int) *world {
	t.Helper()
	w := newWorld(max(*seedFlag, 1))
	if *eventsFlag {
		w.traces = t.Logf
	}
	w.addHosts(nodes)
	for _, h := range w.hosts {
		h.boot(1, w.urlsOf(0))
	}
	converge(t, w)
	w.run(15 * sec)
	return w
}

// converge waits until all live nodes know exactly each other.
func converge(t *testing.T, w *world) {
	t.Helper()
	convergeWithin(t, w, time.Minute)
}

func convergeWithin(t *testing.T, w *world, limit time.Duration) {
	t.Helper()
	live := w.live()
	if w.until(limit, 10*ms, func() bool { return w.oracle.converged(live, true) }) == never {
		t.Fatalf("no agreement within %v:%s", limit, w.oracle.report(live))
	}
	checkInvariants(t, w)
}

// checkInvariants fails the test if an invariant was broken.
func checkInvariants(t *testing.T, w *world) {
	t.Helper()
	if f := w.oracle.failures; len(f) > 0 {
		t.Fatal(strings.Join(f, "\n"))
	}
}

// inject sends a message over the link between two hosts, in the name of the first.
func (w *world) inject(from, to int, g *wire.Gossip) {
	p := w.hosts[from].process
	p.send(w.hosts[to].process.id, g)
}

// neighbors returns a process and another one to which it has a link.
func (w *world) neighbors() (a, b *process) {
	a = w.hosts[len(w.hosts)/2].process
	for _, h := range w.hosts {
		if e := a.links[h.process.id]; e != nil && h.process != a {
			return a, h.process
		}
	}
	return nil, nil
}

// rate returns how many bytes a second each node sends while d passes.
func (w *world) rate(d time.Duration) float64 {
	w.net.resetCounts()
	w.run(d)
	return float64(w.net.total()) / d.Seconds() / float64(len(w.live()))
}

// TestSimForgetsTheDead checks that tombstones expire from all views, and that neither a
// longer partition nor a longer stall resurrects the node.
func TestSimForgetsTheDead(t *testing.T) {
	t.Parallel()
	w := newWorld(7)
	w.tombstoneTTL = 60 * sec
	w.addHosts(24)
	for _, h := range w.hosts {
		h.boot(1, w.urlsOf(0))
	}
	converge(t, w)
	w.hosts[3].process.crash()
	w.hosts[9].process.leave()
	w.hosts[11].process.powerOff()
	w.run(30 * sec)
	for _, p := range w.live() {
		if s := p.machine.Stats(); s.Tombstones != 3 || s.Live != 21 {
			t.Fatalf("%v after three went: %+v", p, s)
		}
	}
	forgotten := func() bool {
		for _, p := range w.live() {
			if len(p.machine.Members()) != len(w.live()) {
				return false
			}
		}
		return true
	}
	if w.until(45*sec, sec, forgotten) == never {
		t.Fatalf("tombstones are still there: %+v", w.live()[0].machine.Stats())
	}
	converge(t, w)

	w.net.setCut(func(a, b int) bool { return a%3 == 0 != (b%3 == 0) })
	w.run(120 * sec)
	w.net.setCut(nil)
	converge(t, w)
	w.run(30 * sec)
	converge(t, w)
}

// TestSimLongStall stalls a process for longer than the tombstone TTL.
// Nodes that died meanwhile are resurrected only briefly.
func TestSimLongStall(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	w := newWorld(8)
	w.tombstoneTTL = 60 * sec
	w.addHosts(20)
	for _, h := range w.hosts {
		h.boot(1, w.urlsOf(0))
	}
	converge(t, w)
	w.oracle.lax = true // the stale process briefly resurrects dead nodes
	w.hosts[4].process.freeze(200 * sec)
	w.run(20 * sec)
	for _, i := range []int{7, 8, 9} {
		w.hosts[i].process.crash()
	}
	w.run(190 * sec)
	converge(t, w)
	w.run(30 * sec)
	converge(t, w)
}

// TestSimIDConflict runs two processes with one ID. Traffic must stay bounded, and all
// views must converge on the first once the second exits.
func TestSimIDConflict(t *testing.T) {
	t.Parallel()
	w := stableCluster(t, 20)
	w.oracle.lax = true
	peace := w.rate(10 * sec)
	double := w.addHost()
	double.id = w.hosts[5].id
	double.boot(500, w.urlsOf(0))
	w.run(5 * sec)
	if rate := w.rate(30 * sec); rate > 20*peace+5000 {
		t.Errorf("two processes with one id: %.0f B/s a node, %.0f in peace: %s", rate, peace, w.net.counts())
	}
	refutations := uint64(0)
	for _, p := range w.live() {
		refutations += p.machine.Stats().Refutations
	}
	t.Logf("%d refutations, %d deaths, notes %v", refutations, w.oracle.deaths, w.oracle.warnings)
	double.process.crash()
	w.run(20 * sec)
	converge(t, w)
}

// TestSimFarFuture: nodes accept an incarnation from the far future as it is, once, and
// the owner of the id can still go above it.
func TestSimFarFuture(t *testing.T) {
	t.Parallel()
	w := stableCluster(t, 8)
	h := w.hosts[3]
	h.process.crash()
	w.run(sec)
	h.clock = wire.MaxIncarnation - 10
	h.boot(0, w.urlsOf(0))
	w.run(5 * sec)
	converge(t, w)
	h.process.crash()
	w.run(sec)
	h.clock = 1_790_000_000_000 // its clock is right again, and the incarnation of its last incarnation is larger
	h.boot(0, w.urlsOf(0))
	w.run(5 * sec)
	converge(t, w)
}

// TestSimBalancer: all nodes know only a load balancer, which leads to any of them. A
// cluster that came up in two parts becomes one nevertheless, and so does a cluster
// that was divided for longer than nodes remember the dead.
func TestSimBalancer(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for seed := range uint64(10) {
		w := newWorld(100 + seed)
		w.tombstoneTTL = 30 * sec
		w.addHosts(4 + 2*int(seed))
		for _, h := range w.hosts {
			w.after(w.randDuration(100*ms), func() { h.boot(1, []string{balancer}) })
		}
		w.run(sec)
		convergeWithin(t, w, 2*time.Minute)
		w.net.setCut(func(a, b int) bool { return a%2 != b%2 })
		w.run(90 * sec)
		w.net.setCut(nil)
		convergeWithin(t, w, 5*time.Minute)
	}
}

// TestSimSharedURL: all nodes advertise one URL, by mistake or because it is a
// balancer's. A node that dials another reaches itself, or any node. All nodes know
// each other over the links to a seed, and none is declared dead.
func TestSimSharedURL(t *testing.T) {
	t.Parallel()
	for _, url := range []string{loopback, balancer} {
		for _, nodes := range []int{3, 6, 12} {
			w := newWorld(uint64(nodes))
			if *eventsFlag {
				w.traces = t.Logf
			}
			w.addHosts(nodes)
			for i, h := range w.hosts {
				h.urls = []string{url}
				w.after(time.Duration(i)*100*ms, func() { h.boot(int64(100*i+1), w.urlsOf(0)) })
			}
			w.run(5 * sec)
			converge(t, w)
			w.run(time.Minute)
			if w.oracle.deaths > 0 {
				t.Errorf("%d nodes that all advertise %s: %d deaths", nodes, url, w.oracle.deaths)
			}
			if rate := w.rate(time.Minute); rate > 1500 {
				t.Errorf("%d nodes that all advertise %s send %.0f B/s each: %s", nodes, url, rate, w.net.counts())
			}
			converge(t, w)
		}
	}
}
