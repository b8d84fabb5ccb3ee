package gossip_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// tick lets d pass while a peer sends a tick every second, and says that it is sending that many responses.
func (l *fixture) tick(from string, d time.Duration, sending uint64) {
	for range d / second {
		l.advance(second)
		l.deliver(from, &wire.Gossip{Tick: &wire.Tick{Want: true}, Sending: sending})
	}
}

// newPuller returns a machine that has asked x, one of its three peers, for the metadata of far.
func newPuller(edit ...func(*gossip.Config)) *fixture {
	l := newFixture("self", edit...)
	peers := []string{"x", "y", "z"}
	l.addPeers(peers...)
	for _, id := range peers {
		l.deliver("x", metadataOf(id, epoch, "body"))
	}
	l.advance(1500 * millisecond)
	l.deliver("x", &wire.Gossip{Records: []wire.Record{recordOf("far", 1)}})
	l.advance(10 * millisecond)
	l.out = gossip.Output{}
	return l
}

func metadataOf(id string, version uint64, parts ...string) *wire.Gossip {
	return &wire.Gossip{Metadata: []wire.Metadata{{ID: id, Version: version, Parts: parts}}}
}

// changeOf returns the announcement of a node's nth change.
func changeOf(id string, n uint64, deltas ...string) *wire.Gossip {
	h := recordOf(id, 1+n)
	h.MetadataVersion += n
	h.Deltas = deltas
	return &wire.Gossip{Records: []wire.Record{h}}
}

// askedFor returns the peers that were asked for a node's metadata.
func (l *fixture) askedFor(id string) (peers []string) {
	for _, s := range l.out.Sends {
		for _, p := range s.Gossip.Pulls {
			if p.ID == id {
				peers = append(peers, s.To)
			}
		}
	}
	return peers
}

func TestPullWaitsForSlowResponse(t *testing.T) {
	for name, wait := range map[string]func(l *fixture){
		"the peer is sending":       func(l *fixture) { l.tick("x", 5*time.Minute, 1) },
		"ticks are stuck behind it": func(l *fixture) { l.advance(50 * second) },
	} {
		l := newPuller()
		wait(l)
		if peers := l.askedFor("far"); len(peers) > 0 {
			t.Errorf("%s: asked %q again", name, peers)
		}
	}
}

func TestPullGivesUpOnPeer(t *testing.T) {
	for name, wait := range map[string]func(l *fixture){
		"only ticks": func(l *fixture) { l.tick("x", 2*second, 0) },
		"only bytes": func(l *fixture) { l.advance(time.Minute) },
		"stopped sending": func(l *fixture) {
			l.tick("x", 10*second, 1)
			l.tick("x", 2*second, 0)
		},
		"silent": func(l *fixture) {
			l.tick("x", 10*second, 1)
			l.mute["x"] = true
			l.advance(4 * second)
		},
	} {
		l := newPuller()
		wait(l)
		l.advance(second)
		if peers := l.askedFor("far"); len(peers) != 1 || peers[0] == "x" {
			t.Errorf("%s: asked %q, want one other peer", name, peers)
		}
	}
}

func TestChangeDuringPull(t *testing.T) {
	l := newPuller()
	l.deliver("y", changeOf("far", 1, "+1"))
	l.deliver("x", metadataOf("far", epoch, "body"))
	l.advance(10 * millisecond)
	if diff := cmp.Diff([]wire.Pull{{ID: "far", Base: epoch, AcceptsSummary: true}}, l.sentTo("x").Pulls); diff != "" {
		t.Fatal(diff)
	}
	l.deliver("x", &wire.Gossip{Changes: []wire.Changes{{ID: "far", Version: epoch + 1, Deltas: []string{"+1"}}}})
	if diff := cmp.Diff([]string{"body", "+1"}, l.member("far").Parts); diff != "" {
		t.Error(diff)
	}
}

// A waiter that has had time to ask another node would get the metadata twice.
func TestLateWaiterGetsNoMetadata(t *testing.T) {
	l := newPuller()
	l.deliver("y", &wire.Gossip{Pulls: []wire.Pull{{ID: "far", Wait: true}}})
	l.tick("x", 3*second, 1)
	l.deliver("x", metadataOf("far", epoch, "body"))
	if got := l.sentTo("y"); len(got.Metadata) > 0 || len(got.Missing) != 1 {
		t.Errorf("got metadata %v and lacking %q", got.Metadata, got.Missing)
	}
}

func TestRestartedNodeIsPulledInFull(t *testing.T) {
	l := newPuller()
	l.deliver("x", metadataOf("far", epoch, "body"))
	restart := changeOf("far", 1, "+1")
	restart.Records[0].Stamp.Incarnation++
	l.deliver("x", restart)
	l.advance(10 * millisecond)
	if diff := cmp.Diff([]wire.Pull{{ID: "far", Wait: true, AcceptsSummary: true}}, l.sentTo("x").Pulls); diff != "" {
		t.Error(diff)
	}
}

// A node relays another's changes without ever pulling, and merges them at a cost proportional to their size.
func TestLongHistory(t *testing.T) {
	const changes, snapshotBytes = 5000, 50_000
	merged := 0
	snapshot := strings.Repeat("s", snapshotBytes)
	l := newPuller(func(cfg *gossip.Config) {
		cfg.Merge = func([]string) (string, error) {
			merged += snapshotBytes
			return snapshot, nil
		}
	})
	l.deliver("x", metadataOf("far", epoch, snapshot))
	for n := range uint64(changes) {
		l.deliver("x", changeOf("far", n+1, fmt.Sprintf("%020d", n+1)))
	}
	l.advance(10 * millisecond)
	if peers := l.askedFor("far"); len(peers) > 0 || merged > 100*changes {
		t.Fatalf("asked %q, and merged %d bytes", peers, merged)
	}
	pull := func(base uint64) *wire.Gossip {
		l.out = gossip.Output{}
		l.deliver("y", &wire.Gossip{Pulls: []wire.Pull{{ID: "far", Base: base}}})
		return l.sentTo("y")
	}
	for _, base := range []uint64{0, epoch} {
		got := pull(base)
		if !cmp.Equal(got.Metadata, metadataOf("far", epoch+changes, snapshot).Metadata) || len(got.Records) != 1 {
			t.Errorf("base %d: got %d bodies and %d records, want the snapshot and its record", base, len(got.Metadata), len(got.Records))
		}
	}
	if got := pull(epoch + changes); len(got.Missing) != 1 || len(got.Metadata) > 0 {
		t.Errorf("a peer that is up to date got %d bodies and lacking %q", len(got.Metadata), got.Missing)
	}
	want := wire.Changes{ID: "far", Version: epoch + changes}
	for n := changes - 499; n <= changes; n++ {
		want.Deltas = append(want.Deltas, fmt.Sprintf("%020d", n))
	}
	if diff := cmp.Diff([]wire.Changes{want}, pull(epoch+changes-500).Changes); diff != "" {
		t.Error(diff)
	}
}

func TestUnmergeableMetadataIsPulledAgain(t *testing.T) {
	l := newPuller(func(cfg *gossip.Config) {
		cfg.Merge = func([]string) (string, error) { return "", errors.New("unknown format") }
	})
	l.deliver("x", metadataOf("far", epoch, "body"))
	for n := range uint64(40) {
		l.deliver("x", changeOf("far", n+1, "+"))
	}
	l.deliver("y", &wire.Gossip{Pulls: []wire.Pull{{ID: "far"}}})
	if diff := cmp.Diff([]string{"far"}, l.sentTo("y").Missing); diff != "" {
		t.Error(diff)
	}
	l.advance(2 * second)
	if peers := l.askedFor("far"); len(peers) != 1 {
		t.Errorf("asked %q, want one peer", peers)
	}
}
