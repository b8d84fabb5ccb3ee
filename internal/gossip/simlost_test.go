package gossip_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestSimLongPartition: the seeds are gone for good, then the network is divided for an hour, in
// both directions or in one. Each part forgets the other. When the network is whole again, all
// nodes find each other.
func TestSimLongPartition(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	seeds := uint64(10)
	if *longFlag {
		seeds = 100
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			took := longPartition(t, newWorld(1000+seed))
			t.Logf("the cluster is whole again after %v", took)
		})
	}
}

// longPartition does one run, and returns how long the cluster took to become whole.
func longPartition(t *testing.T, w *world) time.Duration {
	t.Helper()
	w.addHosts(4 + w.rng.IntN(16))
	for i, h := range w.hosts[2:] {
		if i > 1 && w.rng.IntN(5) == 0 {
			h.hide()
		}
		w.after(w.randDuration(sec), func() { h.boot(1, w.urlsOf(0, 1)) })
	}
	w.hosts[0].boot(1, w.urlsOf(1))
	w.hosts[1].boot(1, w.urlsOf(0))
	w.run(sec)
	converge(t, w)
	w.hosts[0].process.powerOff()
	if w.rng.IntN(2) == 0 {
		w.hosts[1].process.leave()
	} else {
		w.hosts[1].process.crash()
	}
	w.run(20 * sec)
	converge(t, w)
	salt, ways := w.rng.Uint64(), w.rng.IntN(3)
	side := func(host int) bool { return host == 2 || host != 3 && mix(uint64(host), salt)&1 == 0 }
	w.net.setCut(func(a, b int) bool { return side(a) != side(b) && (ways > 0 || side(a)) })
	w.run(time.Hour)
	w.net.setCut(nil)
	live := w.live()
	took := w.until(time.Hour, sec, func() bool { return w.oracle.converged(live, true) })
	if took == never {
		t.Fatalf("no agreement an hour after the network is whole:%s", w.oracle.report(live))
	}
	checkInvariants(t, w)
	return took
}
