package gossip_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// A dampedPeer is the peer "x" of a machine. The machine cannot reach it, but it refutes each report through "y".
type dampedPeer struct {
	*fixture
	t       *testing.T
	version uint64
}

// newDampedPeer returns a peer that has just refuted a report for the given number of times.
func newDampedPeer(t *testing.T, refutations int) *dampedPeer {
	t.Helper()
	p := &dampedPeer{fixture: newFixture("self"), t: t, version: 1}
	p.addPeers("x", "y", "z")
	p.advance(second)
	p.drop("x", gossip.Lost)
	for range refutations {
		p.awaitReport()
		p.refute()
	}
	return p
}

func (p *dampedPeer) refute() {
	p.version++
	p.deliver("y", &wire.Gossip{Records: []wire.Record{recordOf("x", p.version)}})
}

// step advances the machine's clock, while no dial gets a response.
func (p *dampedPeer) step() {
	p.timeOutDials()
	p.advance(500 * millisecond)
}

// awaitReport returns how far the machine's clock had to advance until the peer was suspected.
func (p *dampedPeer) awaitReport() time.Duration {
	p.t.Helper()
	start := p.now
	for p.state("x") == gossip.Alive {
		if p.now-start > time.Hour {
			p.t.Fatal("an hour after a refutation: the unreachable peer is alive, want it suspected")
		}
		p.step()
	}
	return p.now - start
}

// wantDamping checks that the next report comes when the damping ends. The machine notices that at its next sweep.
func (p *dampedPeer) wantDamping(after string, want time.Duration) {
	p.t.Helper()
	const slack = 5 * second
	if got := p.awaitReport(); got < want || got > want+slack {
		p.t.Errorf("after %s: the peer was reported again in %v, want %v to %v", after, got, want, want+slack)
	}
}

func TestDampingQuadruplesUpToItsLimit(t *testing.T) {
	p := newDampedPeer(t, 1)
	for i, want := range []time.Duration{10 * second, 40 * second, 160 * second, 640 * second, 640 * second} {
		p.wantDamping(fmt.Sprintf("refutation %d", i+1), want)
		p.refute()
	}
}

func TestDeathCapsDamping(t *testing.T) {
	p := newDampedPeer(t, 3)
	p.drop("z", gossip.Lost)
	stamp := recordOf("z", 1).Stamp
	p.deliver("y", &wire.Gossip{Reports: []wire.Report{{Subject: "z", Stamp: stamp, By: "y", Hard: true}}})
	for start := p.now; p.state("z") != gossip.Dead; p.step() {
		if p.now-start > time.Minute {
			t.Fatalf("a minute after z was lost and reported: got the state %v, want dead", p.state("z"))
		}
	}
	p.wantDamping("the death of another node", 10*second-500*millisecond) // less the step in which it died
}

func TestNewLinkResetsDamping(t *testing.T) {
	p := newDampedPeer(t, 3)
	p.link("x")
	p.drop("x", gossip.Lost)
	p.wantDamping("a brief link", 10*second)
	p.refute()
	p.wantDamping("the first refutation since that link", 10*second)
}

func TestDampingDoesNotHoldBackASecondReporter(t *testing.T) {
	p := newDampedPeer(t, 3)
	p.sentTo("z") // forgets the earlier reports
	stamp := recordOf("x", p.version).Stamp
	p.deliver("y", &wire.Gossip{Reports: []wire.Report{{Subject: "x", Stamp: stamp, By: "y"}}})
	for range 10 {
		p.step()
	}
	reports := p.sentTo("z").Reports
	if !slices.ContainsFunc(reports, func(r wire.Report) bool { return r.By == "self" && r.Stamp == stamp }) {
		t.Errorf("after another node reported the damped peer: sent %+v, want a report by this node too", reports)
	}
}

func TestDampingDoesNotHoldBackHardEvidence(t *testing.T) {
	p := newDampedPeer(t, 3)
	for start := p.now; p.state("x") == gossip.Alive; p.advance(500 * millisecond) {
		if p.now-start > time.Minute {
			t.Fatal("a minute of refused dials to the damped peer: it is alive, want it suspected")
		}
		p.finishDials(gossip.Refused)
	}
}
