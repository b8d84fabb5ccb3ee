package gossip_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestRefutation checks how a node reacts to stamps about itself. It starts at stamp
// (epoch, 1) with metadata version epoch.
func TestRefutation(t *testing.T) {
	const gap = 1 << 16
	stamp := func(incarnation int64, version uint64, state wire.State) *wire.Gossip {
		h := recordOf("self", version)
		h.Name, h.URLs = "forged", []string{"ws://forged"}
		h.Stamp.Incarnation, h.Stamp.State = incarnation, state
		return &wire.Gossip{Records: []wire.Record{h}}
	}
	withMetaVersion := func(g *wire.Gossip, body uint64) *wire.Gossip { g.Records[0].MetadataVersion = body; return g }
	type state struct {
		Incarnation   int64
		Version, Body uint64
	}
	unchanged := state{epoch, 1, epoch}
	for _, tt := range []struct {
		name  string
		claim *wire.Gossip
		want  state
		notes []gossip.Warning
	}{
		{"its own stamp", stamp(epoch, 1, wire.Alive), unchanged, nil},
		{"a previous incarnation's", withMetaVersion(stamp(epoch-1, 9, wire.Left), epoch-1), unchanged, nil},
		{"a previous incarnation that offered much", stamp(epoch-1, 9, wire.Left), state{epoch, 2, epoch + gap}, nil},
		{"a tombstone", stamp(epoch, 1, wire.Dead), state{epoch, 2, epoch}, nil},
		{"a newer tombstone", stamp(epoch, 7, wire.Dead), state{epoch, 8, epoch}, nil},
		{"a report", reports("self", false, "x"), state{epoch, 2, epoch}, nil},
		{"a report about a previous incarnation", &wire.Gossip{Reports: []wire.Report{{Subject: "self", By: "x", Stamp: wire.Stamp{Incarnation: epoch - 1, Version: 9}}}}, unchanged, nil},
		{"it did not leave", stamp(epoch, 1, wire.Left), state{epoch + gap, 1, epoch + gap}, []gossip.Warning{{Kind: gossip.IDConflict, ID: "self", From: "peer"}}},
		{"an incarnation with a clock ahead", stamp(epoch+500, 3, wire.Alive), state{epoch + 500 + gap, 1, epoch + 500 + gap}, []gossip.Warning{{Kind: gossip.IDConflict, ID: "self", From: "peer"}}},
		{"an incarnation that offered much since", withMetaVersion(stamp(epoch+500, 3, wire.Alive), epoch+900), state{epoch + 900 + gap, 1, epoch + 900 + gap}, []gossip.Warning{{Kind: gossip.IDConflict, ID: "self", From: "peer"}}},
		{"metadata that is not its own", withMetaVersion(stamp(epoch, 1, wire.Alive), epoch+3), state{epoch + 3 + gap, 1, epoch + 3 + gap}, []gossip.Warning{{Kind: gossip.IDConflict, ID: "self", From: "peer"}}},
		{"no version above", stamp(epoch, wire.MaxVersion, wire.Dead), state{epoch + 1, 1, epoch}, nil},
		{"almost no incarnation above", stamp(wire.MaxIncarnation, 3, wire.Alive), state{wire.MaxIncarnation, 4, epoch + 1}, []gossip.Warning{{Kind: gossip.IDConflict, ID: "self", From: "peer"}}},
		{"nothing above", stamp(wire.MaxIncarnation, wire.MaxVersion, wire.Dead), unchanged, []gossip.Warning{
			{Kind: gossip.IDConflict, ID: "self", From: "peer"}, {Kind: gossip.StampExhausted, ID: "self"},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newFixture("self")
			l.link("peer")
			l.deliver("peer", tt.claim)
			m := l.member("self")
			got := state{m.Incarnation, m.Version, m.AnnouncedVersion}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
			if m.AnnouncedVersion != m.MetadataVersion || m.Name != "self" || m.URLs[0] != urlOf("self") {
				t.Errorf("%+v", m)
			}
			if diff := cmp.Diff(tt.notes, l.out.Warnings); diff != "" {
				t.Error(diff)
			}
			if got == unchanged {
				return
			}
			l.advance(5 * millisecond)
			sent := l.sentTo("peer").Records
			if len(sent) > 0 {
				sent = sent[len(sent)-1:] // the first records are from when the link came up
			}
			if len(sent) != 1 || sent[0].Stamp.Incarnation != got.Incarnation || sent[0].Stamp.Version != got.Version || sent[0].MetadataVersion != got.Body {
				t.Errorf("it says %+v", sent)
			}
		})
	}
}

// TestRefutationsAreBounded: a node refutes 8 claims at once, and in each tick the
// last of those that came since.
func TestRefutationsAreBounded(t *testing.T) {
	l := newFixture("self")
	l.link("peer")
	for v := range uint64(100) {
		l.deliver("peer", tombstone("self", 10*v+1))
	}
	if _, v := l.stamp(); v != 72 { // above the 8th claim, 71
		t.Errorf("version %d after a burst", v)
	}
	l.advance(1200 * millisecond) // one tick
	if _, v := l.stamp(); v != 992 {
		t.Errorf("version %d after a tick", v)
	}
	if n := l.m.Stats().Refutations; n != 9 {
		t.Errorf("%d refutations", n)
	}
}

// TestLeave: a node that leaves says so at once, is not revived and reports no other node. It restores
// its links, which its running requests need, but looks for no new ones.
func TestLeave(t *testing.T) {
	l := newFixture("self")
	l.m.SetSeeds(l.now, []string{"ws://seed"})
	l.addPeers(ids(5)...)
	l.advance(second)
	l.out = gossip.Output{}
	l.m.Leave(l.now)
	l.m.Leave(l.now)
	l.collect()
	for _, id := range ids(5) {
		got := l.sentTo(id).Records
		if len(got) != 1 || got[0].Stamp.State != wire.Left {
			t.Errorf("%s received %+v", id, got)
		}
	}
	l.out = gossip.Output{}
	l.deliver("n000", &wire.Gossip{Records: []wire.Record{recordOf("self", 9)}})
	l.m.ReplaceMetadata(l.now, "other")
	for _, id := range ids(5) {
		l.drop(id, gossip.Lost)
	}
	l.advance(30 * second)
	if s := l.state("self"); s != gossip.Left {
		t.Errorf("got %v, want %v", s, gossip.Left)
	}
	var dialed []string
	for _, d := range l.out.Dials {
		dialed = append(dialed, d.Node+d.Seed)
		if s := l.state(d.Node); s != gossip.Alive {
			t.Errorf("%s is %v", d.Node, s)
		}
	}
	if !slices.Equal(dialed, ids(5)) {
		t.Errorf("it dials %v", dialed)
	}
}

// TestDepartedIsNotDialed: a node dials a dead node again, and not one that left.
func TestDepartedIsNotDialed(t *testing.T) {
	for state, want := range map[wire.State]bool{wire.Left: false, wire.Dead: true} {
		l := newFixture("self")
		l.addPeers("x", "y")
		h := recordOf("x", 1)
		h.Stamp.State = state
		l.deliver("y", &wire.Gossip{Records: []wire.Record{h}})
		l.drop("x", gossip.Closed)
		l.advance(5 * second)
		if s := l.state("x"); (s == gossip.Dead) != want {
			t.Fatalf("%v", s)
		}
		l.timeOutDials()
		l.out.Dials = nil
		l.advance(30 * second)
		dialed := false
		for _, d := range l.out.Dials {
			dialed = dialed || d.Node == "x"
		}
		if dialed != want {
			t.Errorf("%v is dialed: %v", state, dialed)
		}
	}
}
