package route

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestLowerLoadWins(t *testing.T) {
	h, nodes := newSeededFixture(t, 2)
	for i, n := range nodes {
		h.target(t, n).Health.recordLatency(1, time.Duration(i+1)*time.Millisecond)
	}
	h.find("f", nil).Target.Health.recordLatency(1, time.Second)
	chosen := func(n *Node, tried ...*Node) (times int) {
		t.Helper()
		for range 1000 {
			c, reason := h.Choose(&Query{Function: "f"}, tried)
			if reason != Found {
				t.Fatal(reason)
			}
			if c.Target.Node == n {
				times++
			}
		}
		return times
	}
	if n := chosen(nodes[0], &h.node); n < 900 || n == 1000 { // one call in exploreEvery goes to the other node
		t.Errorf("the quicker one was chosen %d times of 1000", n)
	}
	nodes[0].inFlight.Store(5)
	if n := chosen(nodes[1], &h.node); n < 900 || n == 1000 {
		t.Errorf("the one with less to do was chosen %d times of 1000", n)
	}
	// This node is the slowest, and is not forgotten either.
	if n := chosen(&h.node); n == 0 || n > 100 {
		t.Errorf("this node, which is slow, was chosen %d times of 1000", n)
	}
}

func TestTwoChoicesAreDistinctAndUniform(t *testing.T) {
	const n, draws = 5, 100_000
	var count [n]int
	rng := rand.NewPCG(1, 2)
	for range draws {
		a, b := drawTwo(rng.Uint64(), n)
		if a == b {
			t.Fatal("the same twice")
		}
		count[a]++
		count[b]++
	}
	for i, c := range count {
		if want := draws * 2 / n; c < want*9/10 || c > want*11/10 {
			t.Errorf("%d was drawn %d times of about %d", i, c, want)
		}
	}
}

// TestTheFirstBurstIsSpread: nothing is known about any target yet, and each gets its part of
// the calls that come at once.
func TestTheFirstBurstIsSpread(t *testing.T) {
	const others, calls = 4, 100
	h, nodes := newSeededFixture(t, others)
	for range calls {
		c, reason := h.Choose(&Query{Function: "f"}, nil)
		if reason != Found {
			t.Fatal(reason)
		}
		c.Target.Node.inFlight.Add(1)
		h.now++
	}
	for _, n := range append(nodes, &h.node) {
		if got := n.inFlight.Load(); got < calls/10 || got > calls*3/10 {
			t.Errorf("node %s got %d of %d calls", n.ID, got, calls)
		}
	}
}

// TestFirstCallIsPerFunction checks that a long call to another function does not keep
// a target from its first call, and that a slow first call keeps further calls away.
func TestFirstCallIsPerFunction(t *testing.T) {
	h, nodes := newFixture(t, 1)
	h.random = func() uint64 { return 1 } // never explore, which would keep the first call local
	h.find("f", nil).Target.Health.recordLatency(1, ms)
	nodes[0].inFlight.Store(1) // a stream, which does not end
	chosen := func(times int) (n int) {
		t.Helper()
		for range times {
			c, reason := h.Choose(&Query{Function: "f"}, nil)
			if reason != Found {
				t.Fatal(reason)
			}
			if c.Target.Node == nodes[0] {
				n++
			}
		}
		return n
	}
	if n := chosen(1); n != 1 {
		t.Error("it gets no first call")
	}
	h.now += second
	if n := chosen(1000); n != 0 {
		t.Errorf("it gets %d of 1000 calls although the first has not ended for a second", n)
	}
}

// TestFailuresAreCompared: a target where calls fail, however quickly, gets few of them if
// others work, its share if all fail alike, and its share again once it works.
func TestFailuresAreCompared(t *testing.T) {
	h, nodes := newSeededFixture(t, 3)
	self := []*Node{&h.node}
	works := map[*Node]bool{nodes[0]: true, nodes[1]: true}
	share := func() (percent int) {
		t.Helper()
		const calls = 10_000
		n := 0
		for range calls {
			c, reason := h.Choose(&Query{Function: "f"}, self)
			if reason != Found {
				t.Fatal(reason)
			}
			if c.Target.Node == nodes[2] {
				n++
			}
			h.now += int64(10 * ms)
			if works[c.Target.Node] {
				c.Target.Health.Record(h.now, 10*ms, Success, c.Probe)
			} else {
				c.Target.Health.Record(h.now, 1, CallError, c.Probe)
			}
		}
		return n * 100 / calls
	}
	if got := share(); got > 5 {
		t.Errorf("one of three that fails gets %d %% of the calls", got)
	}
	clear(works)
	share()
	if got := share(); got < 25 || got > 42 {
		t.Errorf("while all fail, one of three gets %d %%", got)
	}
	for _, n := range nodes {
		works[n] = true
	}
	share()
	if got := share(); got < 25 || got > 42 {
		t.Errorf("once all work again, one of three gets %d %%", got)
	}
}
