package gossip_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// replicaOf returns the metadata of a node that provides function, and has its own ID as a resource.
func replicaOf(t *testing.T, function, id string) wire.Metadata {
	t.Helper()
	offer := wire.Offer{Name: function, Doc: strings.Repeat("d", wire.MinSharedCatalog)}
	text, err := wire.AppendCatalog(nil, &wire.Catalog{Resources: []string{id}, Functions: []wire.Offer{offer}})
	testkit.Must(t, err)
	return wire.Metadata{ID: id, Version: epoch, Parts: []string{string(text)}}
}

func summaryOf(body wire.Metadata) wire.MetadataSummary {
	functions, remainder := wire.SplitCatalog(body.Parts[0])
	body.Parts = []string{remainder}
	return wire.MetadataSummary{Metadata: body, Functions: functions.Digest()}
}

// wantReplica checks that the machine has, and passes on in full, the metadata that replicaOf returns.
func (l *fixture) wantReplica(t *testing.T, function, id string) {
	t.Helper()
	l.deliver("x", &wire.Gossip{Pulls: []wire.Pull{{ID: id}}})
	got := l.sentTo("x").Metadata
	if len(got) != 1 || !slices.Equal(got[0].Parts, replicaOf(t, function, id).Parts) {
		t.Errorf("%s: the %d responses to a pull lack the catalog with %s", id, len(got), function)
	}
}

// fullPulls returns the nodes whose metadata the machine has requested in full since the last call.
func (l *fixture) fullPulls() (nodes []string) {
	for _, p := range l.sentTo("x").Pulls {
		if !p.AcceptsSummary {
			nodes = append(nodes, p.ID)
		}
	}
	return nodes
}

// awaitingList returns a machine that has received summaries of a, b and c, and lacks their list.
func awaitingList(t *testing.T) *fixture {
	t.Helper()
	l := newFixture("self")
	l.addPeers("x")
	l.deliver("x", &wire.Gossip{Tick: &wire.Tick{Want: true}})
	l.deliver("x", arrivalsOf("a", "b", "c"))
	for _, id := range []string{"a", "b", "c"} {
		l.deliver("x", &wire.Gossip{Summaries: []wire.MetadataSummary{summaryOf(replicaOf(t, "f", id))}})
	}
	l.advance(10 * millisecond)
	if got := l.fullPulls(); !slices.Equal(got, []string{"a"}) {
		t.Fatalf("pulled %q in full, want only a", got)
	}
	return l
}

func TestListIsFetchedAndHeldOnce(t *testing.T) {
	l := awaitingList(t)
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", "a")}})
	l.deliver("x", arrivalsOf("d"))
	l.deliver("x", &wire.Gossip{Summaries: []wire.MetadataSummary{summaryOf(replicaOf(t, "f", "d"))}})
	l.advance(second)
	if got := l.fullPulls(); len(got) > 0 {
		t.Errorf("also pulled %q in full", got)
	}
	for _, id := range []string{"a", "b", "c", "d"} {
		l.wantReplica(t, "f", id)
	}
	if got := l.m.Stats().Lists; got != 1 {
		t.Errorf("the machine holds %d lists, want 1", got)
	}
	l.deliver("x", departuresOf("a", "b", "c", "d"))
	if got := l.m.Stats().Lists; got != 0 {
		t.Errorf("the machine holds %d lists after their nodes have left, want 0", got)
	}
}

func TestReplicasAreFetchedIfListDoesNotArrive(t *testing.T) {
	for name, fault := range map[string]func(*fixture){
		"other functions": func(l *fixture) { l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "wrong", "a")}}) },
		"its node leaves": func(l *fixture) { l.deliver("x", departuresOf("a")) },
		"no response": func(l *fixture) {
			l.advance(2 * second)
			l.deliver("x", &wire.Gossip{Tick: &wire.Tick{Want: true}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := awaitingList(t)
			fault(l)
			l.advance(1500 * millisecond)
			got := l.fullPulls()
			for _, id := range []string{"b", "c"} {
				if !slices.Contains(got, id) || l.member(id).MetadataVersion != 0 {
					t.Fatalf("pulled %q in full, want also %s, which must have no metadata yet", got, id)
				}
				l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", id)}})
				l.wantReplica(t, "f", id)
			}
		})
	}
}

func TestUnreadableSummaryIsFetchedInFull(t *testing.T) {
	l := awaitingList(t)
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", "a")}})
	l.deliver("x", arrivalsOf("d"))
	summary := summaryOf(replicaOf(t, "f", "d"))
	summary.Parts[0] = "unreadable"
	l.deliver("x", &wire.Gossip{Summaries: []wire.MetadataSummary{summary}})
	l.advance(10 * millisecond)
	if got := l.fullPulls(); !slices.Equal(got, []string{"d"}) {
		t.Errorf("pulled %q in full, want d", got)
	}
}

func TestOnlyReplicasAreSummarized(t *testing.T) {
	l := newFixture("self")
	l.addPeers("x", "a", "b", "unique")
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", "a"), replicaOf(t, "f", "b"), replicaOf(t, "g", "unique")}})
	l.deliver("x", &wire.Gossip{Pulls: []wire.Pull{{ID: "b", AcceptsSummary: true}, {ID: "unique", AcceptsSummary: true}}})
	got := l.sentTo("x")
	if len(got.Summaries) != 1 || len(got.Metadata) != 1 || got.Metadata[0].ID != "unique" {
		t.Errorf("got %d summaries and %d full responses, want a summary of b and all of unique", len(got.Summaries), len(got.Metadata))
	}
}

func TestSettledDeltasAreShared(t *testing.T) {
	l := newFixture("self", func(cfg *gossip.Config) { cfg.Merge = wire.MergeParts })
	l.addPeers("x", "a", "b")
	late := replicaOf(t, "f", "b")
	delta, err := wire.AppendDelta(nil, &wire.Delta{Added: []wire.Offer{{Name: "g"}}})
	testkit.Must(t, err)
	late.Parts = append(late.Parts, string(delta))
	merged, err := wire.MergeParts(late.Parts)
	testkit.Must(t, err)
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{{ID: "a", Version: epoch, Parts: []string{merged}}, late}})
	for _, want := range []int{2, 1} {
		l.advance(6 * second)
		if got := l.m.Stats().Lists; got != want {
			t.Errorf("after %v, the machine holds %d lists, want %d", l.now, got, want)
		}
	}
}

func TestSummaryOfAnEarlierRunIsDiscarded(t *testing.T) {
	l := awaitingList(t)
	restarted := recordOf("b", 1)
	restarted.Stamp.Incarnation++
	restarted.MetadataVersion-- // the versions of different runs are unrelated
	l.deliver("x", &wire.Gossip{Records: []wire.Record{restarted}})
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", "a")}})
	if got := l.member("b").MetadataVersion; got != 0 {
		t.Errorf("b has the metadata version %d, want none", got)
	}
}

func TestForgottenNodeReleasesItsList(t *testing.T) {
	l := newFixture("self")
	l.m.SetMaxMembers(3)
	l.addPeers("x")
	l.deliver("x", arrivalsOf("a"))
	l.deliver("x", &wire.Gossip{Metadata: []wire.Metadata{replicaOf(t, "f", "a")}})
	dead := recordOf("a", 1)
	dead.Stamp.State = wire.Dead
	l.deliver("x", &wire.Gossip{Records: []wire.Record{dead}})
	for range 15 { // a is suspected first, and keeps its metadata when it dies
		l.deliver("x", &wire.Gossip{Tick: &wire.Tick{Want: true}})
		l.advance(second)
	}
	l.deliver("x", arrivalsOf("b"))
	if got := l.m.Stats().Lists; got != 0 {
		t.Errorf("the machine holds %d lists for the members %q, want 0", got, l.m.Members())
	}
}
