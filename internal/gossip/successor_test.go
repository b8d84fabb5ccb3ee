package gossip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// The monitors of "old" are the machine and "peer", so the report of "peer" alone is no quorum.
func TestSuccessorConfirmsADeath(t *testing.T) {
	for name, test := range map[string]struct {
		address    string
		uptime     time.Duration
		hard, dead bool
	}{
		"restarted":                 {"old", 0, true, true},
		"at another address":        {"new", 0, true, false},
		"beside it behind a proxy":  {"old", time.Minute, true, false},
		"a peer has only timed out": {"old", 0, false, false},
	} {
		l := newFixture("new", func(c *gossip.Config) {
			c.URLs = []string{urlOf(test.address)}
			c.Incarnation++
		})
		l.addPeers("peer")
		l.advance(test.uptime)
		l.deliver("peer", &wire.Gossip{Records: []wire.Record{recordOf("old", 1)}})
		l.advance(100 * millisecond)
		l.deliver("peer", reports("old", test.hard, "peer"))
		if got := l.state("old"); (got == gossip.Dead) != test.dead {
			t.Errorf("%s: got the state %v, want a death: %v", name, got, test.dead)
		}
	}
}

func TestSuccessorEndsTheBackoffOfDials(t *testing.T) {
	for _, linkLost := range []bool{false, true} {
		l := newFixture("self")
		l.addPeers("peer", "old")
		if linkLost {
			l.drop("old", gossip.Lost)
			l.timeOutDials()
		}
		l.out = gossip.Output{}
		successor := recordOf("new", 1)
		successor.URLs = []string{urlOf("old")}
		successor.Stamp.Incarnation++
		l.deliver("peer", &wire.Gossip{Records: []wire.Record{successor}})
		if dialed := slices.ContainsFunc(l.out.Dials, func(d gossip.Dial) bool { return d.Node == "old" }); dialed != linkLost {
			t.Errorf("link lost: %v; got a dial: %v, want one only without a link", linkLost, dialed)
		}
	}
}

// The peers of a restarted node dial it while it dials them, so its first link is often replaced.
func TestNewNodeExpectsMetadataWhileItsLinkIsReplaced(t *testing.T) {
	l := newFixture("self")
	l.addPeers("peer")
	l.drop("peer", gossip.Closed)
	if !l.m.ExpectsMetadata(l.now) || l.m.ExpectsMetadata(l.now+5*second) {
		t.Error("want metadata to be expected at first, but not for long")
	}
}

func TestNewNodeExpectsNoMetadataOnceItsPeersHaveFailed(t *testing.T) {
	l := newFixture("self")
	l.addPeers("a", "b")
	l.drop("a", gossip.Lost)
	l.drop("b", gossip.Lost)
	l.finishDials(gossip.Refused)
	if l.m.ExpectsMetadata(l.now) {
		t.Error("metadata is expected, so calls would wait in vain")
	}
}
