package gossip_test

import (
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// finishSeedDials returns the seeds that were dialed since the last call, and ends these dials
// with r. It ends dials of nodes without a response.
func (l *fixture) finishSeedDials(r gossip.DialResult) []string {
	var urls []string
	dials := l.out.Dials
	l.out.Dials = nil
	for _, d := range dials {
		if d.Seed == "" {
			l.m.DialDone(l.now, d, gossip.DialResult{Outcome: gossip.NoResponse})
			continue
		}
		urls = append(urls, d.Seed)
		l.m.DialDone(l.now, d, r)
	}
	l.collect()
	return urls
}

// TestSeeds: which seeds a node dials again and again, by the result of the first dial,
// and which it dials rarely or never.
func TestSeeds(t *testing.T) {
	for _, tt := range []struct {
		name   string
		result gossip.DialResult
		then   func(l *fixture)
		often  bool
	}{
		{"no response", gossip.DialResult{Outcome: gossip.NoResponse}, nil, true},
		{"refused", gossip.DialResult{Outcome: gossip.Refused}, nil, true},
		{"this node", gossip.DialResult{Outcome: gossip.Self, Node: "self", Incarnation: epoch}, nil, false},
		{"linked", gossip.DialResult{Outcome: gossip.Linked, Node: "x", Incarnation: epoch}, func(l *fixture) { l.addPeers("x") }, false},
		{"linked, and died", gossip.DialResult{Outcome: gossip.Linked, Node: "x", Incarnation: epoch}, func(l *fixture) {
			l.addPeers("x", "y")
			l.deliver("y", tombstone("x", 1))
			l.drop("x", gossip.Lost)
			l.timeOutDials()
			l.advance(5 * second)
			l.timeOutDials()
		}, true},
		{"its URL is that of a live node", gossip.DialResult{Outcome: gossip.NoResponse}, func(l *fixture) {
			l.link("x", "y")
			h := recordOf("x", 1)
			h.URLs = []string{"ws://seed"}
			l.deliver("y", &wire.Gossip{Records: []wire.Record{h, recordOf("y", 1)}})
		}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newFixture("self")
			l.m.SetSeeds(l.now, []string{"ws://seed", "ws://seed"})
			l.advance(millisecond)
			if diff := cmp.Diff([]string{"ws://seed"}, l.finishSeedDials(tt.result)); diff != "" {
				t.Fatalf("at first: %s", diff)
			}
			if tt.then != nil {
				tt.then(l)
			}
			again := 0
			for range 20 {
				l.advance(second)
				again += len(l.finishSeedDials(tt.result))
			}
			if often := again >= 4; often != tt.often {
				t.Errorf("dialed again %d times in 20 s, want it often: %v", again, tt.often)
			}
		})
	}
}

// TestOwnURLIsNotDialed: a node need not dial its own address when that is among its
// seeds.
func TestOwnURLIsNotDialed(t *testing.T) {
	l := newFixture("self")
	l.m.SetSeeds(l.now, []string{urlOf("self")})
	l.advance(60 * second)
	if len(l.out.Dials) > 0 {
		t.Errorf("it dials itself: %v", l.out.Dials)
	}
}

// TestBackoff: attempts become rarer, up to about 10 s between them.
func TestBackoff(t *testing.T) {
	l := newFixture("self")
	l.m.SetSeeds(l.now, []string{"ws://seed"})
	var attempts []int // in each 10 s
	for range 12 {
		n := 0
		for range 1000 {
			l.advance(10 * millisecond)
			n += len(l.finishSeedDials(gossip.DialResult{Outcome: gossip.Refused}))
		}
		attempts = append(attempts, n)
	}
	if attempts[0] < 4 || attempts[0] > 8 {
		t.Errorf("%d attempts in the first 10 s", attempts[0])
	}
	for i, n := range attempts[2:] {
		if n > 3 {
			t.Errorf("%d attempts in the 10 s after %d s", n, 20+10*i)
		}
	}
}

// TestSetSeeds: a node dials new seeds at once, and keeps what it knows about the old
// ones.
func TestSetSeeds(t *testing.T) {
	l := newFixture("self")
	l.advance(5 * second)
	if len(l.out.Dials) > 0 {
		t.Fatalf("a node without seeds dials %v", l.out.Dials)
	}
	l.m.SetSeeds(l.now, []string{"ws://a", "ws://b"})
	l.advance(millisecond)
	self := gossip.DialResult{Outcome: gossip.Self}
	if diff := cmp.Diff([]string{"ws://a", "ws://b"}, l.finishSeedDials(self)); diff != "" {
		t.Error(diff)
	}
	l.m.SetSeeds(l.now, []string{"ws://b", "ws://c"})
	l.advance(millisecond)
	if diff := cmp.Diff([]string{"ws://c"}, l.finishSeedDials(self)); diff != "" {
		t.Error(diff)
	}
}

// TestUnusedLinks: one end names a link that neither end wants, and later names it
// again.
func TestUnusedLinks(t *testing.T) {
	const self, unwanted = "n000", "n005"
	for _, lower := range []bool{true, false} {
		me, other := self, unwanted
		if !lower {
			me, other = other, me
		}
		l := newFixture(me)
		l.addPeers(other)
		h := recordOf(other, 2)
		h.Stamp.State = wire.Left // no node wants a link to it
		l.deliver(other, &wire.Gossip{Records: []wire.Record{h}})
		l.advance(25 * second)
		want := 0
		if lower {
			want = 2
		}
		if len(l.out.Unused) != want {
			t.Errorf("%s names %v", me, l.out.Unused)
		}
	}
}

func TestFormerAddressesAreDialedInTurn(t *testing.T) {
	for seed := range uint64(20) {
		l := newFixture("self", func(c *gossip.Config) { c.Rand = rand.New(rand.NewPCG(seed, 0)) })
		l.m.SetTombstoneTTL(second)
		l.addPeers("peer", "x", "y", "z")
		for _, id := range []string{"x", "y", "z"} {
			l.deliver("peer", tombstone(id, 1))
			l.drop(id, gossip.Lost)
		}
		dialed := func(seconds int) map[string]bool {
			names := map[string]bool{}
			for range seconds {
				l.advance(second)
				for _, d := range l.out.Dials {
					names[d.FormerName] = true
				}
				l.finishSeedDials(gossip.DialResult{})
			}
			return names
		}
		dialed(60) // until they are forgotten
		for round := range 3 {
			if diff := cmp.Diff(map[string]bool{"x": true, "y": true, "z": true}, dialed(3*80)); diff != "" {
				t.Errorf("seed %d, round %d: %s", seed, round, diff)
			}
		}
	}
}
