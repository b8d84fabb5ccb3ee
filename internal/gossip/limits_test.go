package gossip_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestMaxMembers: a peer invents 100,000 nodes, and the machine adds 1,000 of them.
func TestMaxMembers(t *testing.T) {
	l := newFixture("self")
	l.m.SetMaxMembers(1000)
	l.addPeers("peer")
	for i := range 100 {
		var g wire.Gossip
		for j := range 1000 {
			g.Records = append(g.Records, recordOf(fmt.Sprint("forged", i, ".", j), 1))
		}
		l.deliver("peer", &g)
	}
	s := l.m.Stats()
	if s.Members != 1000 || s.Ignored != 100_000-998 {
		t.Errorf("%+v", s)
	}
	if n := len(l.out.Warnings); n == 0 || n > 100*16 || l.out.Warnings[0].Kind != gossip.TooManyMembers {
		t.Errorf("%d notes", n)
	}
	// The machine still follows the nodes that it knows.
	l.deliver("peer", &wire.Gossip{Records: []wire.Record{recordOf("peer", 5)}})
	if v := l.member("peer").Version; v != 5 {
		t.Errorf("version %d", v)
	}
}

// departuresOf returns the message that the nodes have left.
func departuresOf(nodes ...string) *wire.Gossip {
	g := new(wire.Gossip)
	for _, id := range nodes {
		h := recordOf(id, 2)
		h.Stamp.State = wire.Left
		g.Records = append(g.Records, h)
	}
	return g
}

// arrivalsOf returns the message that the nodes are alive.
func arrivalsOf(nodes ...string) *wire.Gossip {
	g := new(wire.Gossip)
	for _, id := range nodes {
		g.Records = append(g.Records, recordOf(id, 1))
	}
	return g
}

func TestRolloutLeavesAllNodesVisible(t *testing.T) {
	testkit.Large(t)
	const nodes, batch = 10_000, 500
	all := ids(2 * nodes)
	l := newFixture("self")
	l.addPeers("peer")
	l.deliver("peer", arrivalsOf(all[:nodes]...))
	for i := 0; i < nodes; i += batch {
		l.deliver("peer", arrivalsOf(all[nodes+i:][:batch]...))
		l.deliver("peer", departuresOf(all[i:][:batch]...))
		l.advance(10 * millisecond)
	}
	if s := l.m.Stats(); s.Live != nodes+2 || s.Members != 16_384 || len(l.out.Warnings) > 0 {
		t.Errorf("got %+v and %d warnings, want Live %d, Members 16384 and no warning", s, len(l.out.Warnings), nodes+2)
	}
}

func TestLiveNodeReplacesOldestTombstone(t *testing.T) {
	l := newFixture("self")
	l.m.SetMaxMembers(5)
	l.addPeers("peer", "draining")
	for _, id := range []string{"draining", "older", "newer"} {
		l.deliver("peer", departuresOf(id))
		l.advance(millisecond)
	}
	for _, step := range []struct {
		name    string
		message *wire.Gossip
		want    []string
	}{
		{"a departure replaces nothing", departuresOf("x"), []string{"draining", "newer", "older", "peer", "self"}},
		{"the oldest goes first", arrivalsOf("a"), []string{"a", "draining", "newer", "peer", "self"}},
		{"the others still reject old gossip", arrivalsOf("newer"), []string{"a", "draining", "newer", "peer", "self"}},
		{"a linked node stays", arrivalsOf("b", "c"), []string{"a", "b", "draining", "peer", "self"}},
	} {
		l.deliver("peer", step.message)
		if got := l.m.Members(); !slices.Equal(got, step.want) {
			t.Errorf("%s: got members %q, want %q", step.name, got, step.want)
		}
	}
}

func TestRepairFillsViewOfTombstones(t *testing.T) {
	l := newFixture("self")
	l.m.SetMaxMembers(5)
	l.addPeers("peer")
	l.deliver("peer", departuresOf(ids(3)...))
	entry := wire.DigestEntry{Key: 1, Stamp: recordOf("", 1).Stamp, MetadataVersion: 1}
	l.deliver("peer", &wire.Gossip{Digest: &wire.Digest{Buckets: 1<<64 - 1, Entries: []wire.DigestEntry{entry}}})
	if got := l.sentTo("peer").Wanted; len(got) != 1 {
		t.Errorf("requested the records %v, want the one of the unknown node", got)
	}
}

// TestLargeDigest: after a digest of 65,536 unknown ids the machine asks only for as
// many records as it has capacity for. Its own digests come in messages of a bounded size.
func TestLargeDigest(t *testing.T) {
	l := newFixture("self")
	l.m.SetMaxMembers(5000)
	l.addPeers("peer")
	d := &wire.Digest{Buckets: 1<<64 - 1}
	for i := range uint64(1 << 16) {
		d.Entries = append(d.Entries, wire.DigestEntry{Key: i * 0x9e3779b97f4a7c15, Stamp: recordOf("", 1).Stamp, MetadataVersion: 1})
	}
	l.sentTo("peer")
	l.deliver("peer", &wire.Gossip{Digest: d})
	if n := len(l.sentTo("peer").Wanted); n != 4998 {
		t.Errorf("%d records are asked for", n)
	}

	var g wire.Gossip
	for i := range 4000 {
		g.Records = append(g.Records, recordOf(fmt.Sprint("node", i), 1))
	}
	l.deliver("peer", &g)
	l.sentTo("peer")
	l.deliver("peer", &wire.Gossip{Buckets: make([]uint64, wire.GossipBuckets)})
	entries := 0
	var f wire.Frame
	for _, s := range l.out.Sends {
		if s.Gossip.Digest == nil {
			continue
		}
		entries += len(s.Gossip.Digest.Entries)
		if err := f.Gossip(s.Gossip); err != nil || f.Size() > 32<<10 {
			t.Errorf("%d bytes, %v", f.Size(), err)
		}
	}
	if entries != 4002 {
		t.Errorf("%d entries", entries)
	}
}

// TestDigestRateLimit checks the rate limit: a burst of 4, then 5 per second.
func TestDigestRateLimit(t *testing.T) {
	l := newFixture("self")
	l.addPeers("peer")
	l.sentTo("peer")
	responses := 0
	for range 1000 {
		l.deliver("peer", &wire.Gossip{Buckets: make([]uint64, wire.GossipBuckets)})
		if l.sentTo("peer").Digest != nil {
			responses++
		}
		l.now += millisecond
	}
	if responses != 4+4 { // within the 999 ms after the first
		t.Errorf("got %d responses", responses)
	}
	if n := l.m.Stats().Limited; n != 1000-8 {
		t.Errorf("%d are not", n)
	}
}

// TestReportsAreBounded: fake subjects and fake reporters do not fill the
// memory, and do not keep the reports of real nodes from counting.
func TestReportsAreBounded(t *testing.T) {
	l := newFixture("self")
	l.addPeers(ids(10)...)
	for i := range 1000 {
		l.deliver("n000", &wire.Gossip{Reports: []wire.Report{
			reportAbout(fmt.Sprint("unknown", i), "n001", true), reportAbout("n009", fmt.Sprint("invented", i), true),
		}})
	}
	if s := l.m.Stats(); s.Early != 256 || s.Ignored != 744 {
		t.Errorf("got %+v, want Early 256 and Ignored 744", s)
	}
	if s := l.state("n009"); s != gossip.Suspect {
		t.Errorf("got %v, want %v", s, gossip.Suspect)
	}
	l.deliver("n000", reports("n009", true, "n000", "n001", "n002", "n003", "n004", "n005"))
	if s := l.state("n009"); s != gossip.Dead {
		t.Errorf("got %v, want %v", s, gossip.Dead)
	}
	l.advance(40 * second)
	if n := l.m.Stats().Early; n != 0 {
		t.Errorf("%d reports are kept after their time", n)
	}
}

// TestEarlyReports: reports about an unknown node count as soon as the node is known.
func TestEarlyReports(t *testing.T) {
	l := newFixture("self")
	l.addPeers(ids(9)...)
	l.deliver("n000", reports("new", true, "n000", "n001", "n002", "n003", "n004", "n005"))
	if _, ok := l.m.Member("new"); ok {
		t.Fatal("a report makes no member")
	}
	l.deliver("n001", &wire.Gossip{Records: []wire.Record{recordOf("new", 1)}})
	if s := l.state("new"); s != gossip.Dead {
		t.Errorf("got %v, want %v", s, gossip.Dead)
	}
}

// TestUnlinkedAndMalformedMessages: a message without a link changes nothing, nor does a malformed one.
func TestUnlinkedAndMalformedMessages(t *testing.T) {
	l := newFixture("self")
	l.link("peer")
	l.deliver("stranger", &wire.Gossip{Records: []wire.Record{recordOf("x", 1)}})
	l.deliver("peer", &wire.Gossip{
		Records:  []wire.Record{{}, {ID: "x"}},
		Reports:  []wire.Report{{}, {Subject: "x"}, {Subject: "self", By: "self"}},
		Metadata: []wire.Metadata{{}, {ID: "self", Version: 1 << 50, Parts: []string{"forged"}}, {ID: "x", Version: 1}},
		Pulls:    []wire.Pull{{}, {ID: "x", Wait: true}}, Missing: []string{"", "self"},
		Buckets: []uint64{1}, Digest: &wire.Digest{}, Wanted: []uint64{1, 2},
		Tick: &wire.Tick{},
	})
	l.m.LinkUp(l.now, "self")
	l.m.LinkDown(l.now, "unknown", gossip.Lost)
	l.m.MarkActive("unknown", l.now)
	l.m.DialDone(l.now, gossip.Dial{Node: "unknown", Seed: "ws://unknown"}, gossip.DialResult{Outcome: gossip.Refused})
	l.advance(5 * second)
	if n := len(l.m.Members()); n != 1 {
		t.Errorf("got %v, want 1", l.m.Members())
	}
	if got := l.member("self").Parts; len(got) != 1 || got[0] != "body of self" {
		t.Errorf("%q", got)
	}
	if v := l.m.Monitors("unknown"); v != nil {
		t.Errorf("%v", v)
	}
}

// FuzzReceive: no message that can be decoded makes the machine panic, fill its memory,
// forget its own name, or send messages that can't be encoded.
func FuzzReceive(f *testing.F) {
	var frame wire.Frame
	for _, g := range []*wire.Gossip{
		{Tick: &wire.Tick{Root: 1, Want: true, Load: 3}},
		tombstone("self", 7), tombstone("n001", 1), reports("n002", true, "n001", "self"), reports("self", true, "n001"),
		{Pulls: []wire.Pull{{ID: "n001", Wait: true}}, Missing: []string{"n002"}, Buckets: make([]uint64, wire.GossipBuckets), Wanted: []uint64{1}},
		{Metadata: []wire.Metadata{{ID: "n001", Version: epoch, Parts: []string{"base", "delta"}}}},
		{Digest: &wire.Digest{Buckets: 3, Entries: []wire.DigestEntry{{Key: 1, Stamp: recordOf("", 1).Stamp, MetadataVersion: 1}}}},
	} {
		if err := frame.Gossip(g); err != nil {
			f.Fatal(err)
		}
		_, body, err := wire.DecodeFrameHeader(slices.Concat(frame.Parts(nil)...))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(slices.Clone(body))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		g, err := wire.DecodeGossip(data)
		if err != nil {
			return
		}
		l := newFixture("self")
		l.m.SetMaxMembers(20)
		l.addPeers(ids(5)...)
		l.deliver("n000", g)
		l.advance(10 * second)
		if n := len(l.m.Members()); n > 20 {
			t.Errorf("%d members", n)
		}
		if s := l.member("self"); s.State != gossip.Alive || s.Name != "self" || s.AnnouncedVersion != s.MetadataVersion {
			t.Errorf("got %+v, want State %v, Name %q and AnnouncedVersion %v", s, gossip.Alive, "self", s.MetadataVersion)
		}
		for _, s := range l.out.Sends {
			if err := frame.Gossip(s.Gossip); err != nil {
				t.Error(err)
			}
		}
	})
}
