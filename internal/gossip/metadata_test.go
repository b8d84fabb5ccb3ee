package gossip_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestMetadataPropagates checks that deltas and snapshots reach every node of a chain,
// and that each change is applied exactly once.
func TestMetadataPropagates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b, c := newFixture("a"), newFixture("b"), newFixture("c")
		a.link("b")
		b.link("a", "c")
		c.link("b")
		exchange(300*millisecond, a, b, c)
		text := "body of a"
		for i := range rapid.IntRange(1, 50).Draw(t, "changes") {
			delta := fmt.Sprintf("+%d", i)
			text += delta
			if rapid.IntRange(0, 9).Draw(t, "whole") == 0 {
				a.m.ReplaceMetadata(a.now, text)
			} else {
				a.m.UpdateMetadata(a.now, delta)
			}
			a.collect()
			if rapid.Bool().Draw(t, "wait") {
				exchange(20*millisecond, a, b, c)
			}
		}
		exchange(3*second, a, b, c)
		for _, l := range []*fixture{a, b, c} {
			m := l.member("a")
			if got := strings.Join(m.Parts, ""); got != text || m.AnnouncedVersion != m.MetadataVersion {
				t.Fatalf("%s has %q (version %d of %d, %d parts), want %q", l.id, got, m.MetadataVersion, m.AnnouncedVersion, len(m.Parts), text)
			}
		}
	})
}

// TestDeltas checks when a node applies deltas and when it pulls a snapshot.
func TestDeltas(t *testing.T) {
	large := strings.Repeat("d", 5000)
	for _, tt := range []struct {
		name   string
		body   uint64 // of the record, above the version that the node has
		deltas []string
		want   []string // the parts then; nil: the node asks for the metadata
	}{
		{"the next", 1, []string{"1"}, []string{"base", "1"}},
		{"two at once", 2, []string{"1", "2"}, []string{"base", "1", "2"}},
		{"some that are known", 1, []string{"-1", "0", "1"}, []string{"base", "1"}},
		{"a gap", 2, []string{"2"}, nil},
		{"none", 1, nil, nil},
		{"too large", 1, []string{large}, nil},
		{"too many", 40, make([]string, 40), nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := newFixture("self")
			l.addPeers("x", "y")
			l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{{ID: "x", Version: epoch, Parts: []string{"base"}}}})
			l.advance(10 * millisecond)
			l.sentTo("x")
			l.out.Events = nil

			h := recordOf("x", 2)
			h.MetadataVersion, h.Deltas = epoch+tt.body, tt.deltas
			l.deliver("x", &wire.Gossip{Records: []wire.Record{h}})
			l.advance(10 * millisecond)
			pulls := l.sentTo("x").Pulls
			if tt.want == nil {
				if diff := cmp.Diff([]wire.Pull{{ID: "x", Wait: true, Base: epoch, AcceptsSummary: true}}, pulls); diff != "" {
					t.Error(diff)
				}
				return
			}
			if diff := cmp.Diff(tt.want, l.member("x").Parts); diff != "" || len(pulls) > 0 {
				t.Errorf("asks for %v; %s", pulls, diff)
			}
			want := []gossip.Event{{Kind: gossip.Updated, ID: "x", MetadataChanged: true, Deltas: tt.want[1:]}}
			if diff := cmp.Diff(want, l.out.Events); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// TestPull checks which peer is asked for metadata and when requesters get a response.
func TestPull(t *testing.T) {
	l := newFixture("self")
	l.addPeers("x", "y", "z")
	l.advance(150 * millisecond) // the links are wanted now
	l.sentTo("x")
	l.sentTo("y")

	h := recordOf("far", 1)
	l.deliver("x", &wire.Gossip{Records: []wire.Record{h}})
	l.deliver("y", &wire.Gossip{Pulls: []wire.Pull{{ID: "far", Wait: true}}})  // y waits
	l.deliver("z", &wire.Gossip{Pulls: []wire.Pull{{ID: "far", Wait: false}}}) // z gets a response at once
	l.advance(10 * millisecond)
	if diff := cmp.Diff([]string{"far"}, l.sentTo("z").Missing); diff != "" {
		t.Errorf("z: %s", diff)
	}
	if diff := cmp.Diff([]wire.Pull{{ID: "far", Wait: true, AcceptsSummary: true}}, l.sentTo("x").Pulls); diff != "" {
		t.Errorf("the announcer is asked for %s", diff)
	}
	body := wire.Metadata{ID: "far", Version: epoch, Parts: []string{"b"}}
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{body}})
	if diff := cmp.Diff([]wire.Metadata{body}, l.sentTo("y").Metadata); diff != "" {
		t.Errorf("y waited: %s", diff)
	}
	l.deliver("z", &wire.Gossip{Pulls: []wire.Pull{{ID: "far"}, {ID: "unknown", Wait: true}}})
	got := l.sentTo("z")
	if diff := cmp.Diff([]wire.Metadata{body}, got.Metadata); diff != "" {
		t.Errorf("z asked: %s", diff)
	}
	if diff := cmp.Diff([]string{"unknown"}, got.Missing); diff != "" {
		t.Error(diff)
	}
}

// TestPullRetry checks that a failed pull is retried with another peer.
func TestPullRetry(t *testing.T) {
	for name, fail := range map[string]func(l *fixture){
		"no response": func(l *fixture) { l.tick("x", 2*second, 0) },
		"lacking":     func(l *fixture) { l.deliver("x", &wire.Gossip{Missing: []string{"far"}}) },
		"link lost":   func(l *fixture) { l.drop("x", gossip.Lost) },
		"closed":      func(l *fixture) { l.drop("x", gossip.Closed) },
	} {
		l := newFixture("self")
		l.addPeers("x", "y", "z")
		l.advance(1500 * millisecond)
		l.deliver("x", &wire.Gossip{Records: []wire.Record{recordOf("far", 1)}})
		l.advance(10 * millisecond)
		asked := l.m.Stats().Pulls
		fail(l)
		l.advance(1500 * millisecond)
		if n := l.m.Stats().Pulls; n <= asked {
			t.Errorf("%s: it is not asked for again", name)
		}
	}
}
