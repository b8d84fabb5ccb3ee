package gossip_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

func confirmations(id string, response bool) []wire.Confirmation {
	return []wire.Confirmation{{ID: id, Version: epoch, Response: response}}
}

func (l *fixture) wantConfirmations(t *testing.T, to string, want []wire.Confirmation) {
	t.Helper()
	l.advance(10 * time.Millisecond)
	if diff := cmp.Diff(want, l.sentTo(to).Confirmations); diff != "" {
		t.Errorf("sent to %s (-want +got):\n%s", to, diff)
	}
}

func (l *fixture) deliverMetadata(from string, owners ...string) {
	for _, id := range owners {
		l.deliver(from, &wire.Gossip{Metadata: []wire.Metadata{{ID: id, Version: epoch, Parts: []string{"body"}}}})
	}
}

func TestConfirmationNeedsMetadataAndChildren(t *testing.T) {
	for _, last := range []string{"metadata", "response", "departure"} {
		t.Run(last, func(t *testing.T) {
			l := newFixture("self")
			l.addPeers("parent", "child")
			l.deliver("parent", &wire.Gossip{Records: []wire.Record{recordOf("new", 1)}, Confirmations: confirmations("new", false)})
			l.wantConfirmations(t, "child", confirmations("new", false))
			steps := map[string]func(){
				"metadata": func() { l.deliverMetadata("parent", "new") },
				"response": func() { l.deliver("child", &wire.Gossip{Confirmations: confirmations("new", true)}) },
				"departure": func() {
					left := recordOf("child", 2)
					left.Stamp.State = wire.Left
					l.deliver("child", &wire.Gossip{Records: []wire.Record{left}})
					l.drop("child", gossip.Closed)
				},
			}
			first := "metadata"
			if last == first {
				first = "response"
			}
			steps[first]()
			l.wantConfirmations(t, "parent", nil)
			steps[last]()
			l.wantConfirmations(t, "parent", confirmations("new", true))
		})
	}
}

// A request that arrives on a second path, however late, must not flood the cluster again.
func TestRepeatedConfirmationRequest(t *testing.T) {
	l := newFixture("self")
	l.addPeers("a", "b")
	l.deliver("a", &wire.Gossip{Records: []wire.Record{recordOf("new", 1)}, Confirmations: confirmations("new", false)})
	l.advance(5 * time.Second)
	l.wantConfirmations(t, "a", confirmations("new", true))
	l.wantConfirmations(t, "b", confirmations("new", false))
	l.deliver("b", &wire.Gossip{Confirmations: confirmations("new", false)})
	l.wantConfirmations(t, "b", confirmations("new", true))
	l.wantConfirmations(t, "a", nil)
}

func TestConfirmationTimesOut(t *testing.T) {
	l := newFixture("self")
	l.addPeers("new version", "old version")
	l.m.RequestConfirmation(l.now)
	l.deliver("new version", &wire.Gossip{Confirmations: confirmations("self", true)})
	if l.advance(2900 * time.Millisecond); !l.m.AwaitsConfirmation() {
		t.Error("one neighbor has not responded, but the wait is over")
	}
	if l.advance(1300 * time.Millisecond); l.m.AwaitsConfirmation() {
		t.Error("the wait has not timed out")
	}
}

func TestConfirmationSurvivesReplacedLink(t *testing.T) {
	l := newFixture("self")
	l.addPeers("a")
	l.m.RequestConfirmation(l.now)
	l.wantConfirmations(t, "a", confirmations("self", false))
	l.drop("a", gossip.Closed)
	l.link("a")
	l.wantConfirmations(t, "a", confirmations("self", false))
}

// A parent repeats its request on a replaced link. An immediate response would confirm nodes that have not responded.
func TestParentRepeatsConfirmationRequest(t *testing.T) {
	l := newFixture("self")
	l.addPeers("parent", "child")
	l.deliver("parent", &wire.Gossip{Records: []wire.Record{recordOf("new", 1)}, Confirmations: confirmations("new", false)})
	l.deliverMetadata("parent", "new")
	l.link("parent")
	l.deliver("parent", &wire.Gossip{Confirmations: confirmations("new", false)})
	l.wantConfirmations(t, "parent", nil)
	l.deliver("child", &wire.Gossip{Confirmations: confirmations("new", true)})
	l.wantConfirmations(t, "parent", confirmations("new", true))

	l.link("parent") // the response may have been lost
	l.deliver("parent", &wire.Gossip{Confirmations: confirmations("new", false)})
	l.wantConfirmations(t, "parent", confirmations("new", true))
}

// The record may have been lost with the request, and a child that does not know the node responds at once.
func TestResentConfirmationRequestCarriesRecord(t *testing.T) {
	l := newFixture("self")
	l.addPeers("parent", "child")
	l.deliver("parent", &wire.Gossip{Records: []wire.Record{recordOf("new", 1)}, Confirmations: confirmations("new", false)})
	l.wantConfirmations(t, "child", confirmations("new", false))
	l.link("child")
	l.advance(10 * time.Millisecond)
	sent := l.sentTo("child")
	hasRecord := slices.ContainsFunc(sent.Records, func(r wire.Record) bool { return r.ID == "new" })
	if !hasRecord || len(sent.Confirmations) != 1 {
		t.Errorf("sent %+v, want the record and the request", sent)
	}
}

func TestExpectsMetadata(t *testing.T) {
	l := newFixture("self")
	want := func(when string, want bool) {
		t.Helper()
		if got := l.m.ExpectsMetadata(l.now); got != want {
			t.Errorf("%s: got %t, want %v", when, got, want)
		}
	}
	want("without seeds", false)
	l.m.SetSeeds(l.now, []string{urlOf("self"), urlOf("a")})
	l.advance(time.Millisecond)
	want("while a seed is dialed", true)
	l.m.DialDone(l.now, l.out.Dials[0], gossip.DialResult{Outcome: gossip.Refused})
	want("after it has refused", false)
	l.link("a")
	want("with a link but no record", true)
	l.deliver("a", &wire.Gossip{Records: []wire.Record{recordOf("a", 1), recordOf("b", 1)}})
	l.deliverMetadata("a", "a")
	l.advance(5 * time.Second)
	want("while metadata is pulled", true)
	l.advance(6 * time.Second)
	want("when it is overdue", false)
	l.deliver("a", &wire.Gossip{Records: []wire.Record{recordOf("c", 1)}})
	want("with another new node", true)
	l.drop("a", gossip.Lost)
	want("without a link", false)
}
