package gossip_test

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestMonitors: nodes with the same view agree which nodes monitor which. Up to 16
// nodes all monitor each other. In larger clusters a node has at most 8 monitors, and
// nodes that can be dialed monitor each other or not at all.
func TestMonitors(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := ids(rapid.IntRange(2, 60).Draw(t, "nodes"))
		hidden := make(map[string]bool) // can't be dialed
		var g wire.Gossip
		for i, id := range all {
			h := recordOf(id, 1)
			if i > 0 && rapid.IntRange(0, 4).Draw(t, "hidden") == 0 {
				h.URLs = nil
				hidden[id] = true
			}
			g.Records = append(g.Records, h)
		}
		view := func(self string, order []wire.Record) *fixture {
			l := newFixture(self, func(c *gossip.Config) {
				if hidden[self] {
					c.URLs = nil
				}
			})
			from := all[0]
			if from == self {
				from = all[1]
			}
			l.link(from)
			l.deliver(from, &wire.Gossip{Records: slices.Clone(order)})
			return l
		}
		a := view(all[0], g.Records)
		b := view(all[len(all)-1], rapid.Permutation(g.Records).Draw(t, "order"))

		monitors := make(map[string][]string)
		for _, id := range all {
			monitors[id] = a.m.Monitors(id)
			if diff := cmp.Diff(monitors[id], b.m.Monitors(id)); diff != "" {
				t.Fatalf("of %s: %s", id, diff)
			}
		}
		checkMonitors(t, all, hidden, monitors)
	})
}

func checkMonitors(t *rapid.T, all []string, hidden map[string]bool, monitors map[string][]string) {
	mesh := len(all) <= 16
	for _, x := range all {
		theirs := monitors[x]
		if !mesh && len(theirs) > 8 {
			t.Fatalf("%s has %d monitors", x, len(theirs))
		}
		for _, y := range all {
			watches := slices.Contains(theirs, y)
			switch {
			case x == y && watches:
				t.Fatalf("%s monitors itself", x)
			case mesh && x != y && watches != (!hidden[x] || !hidden[y]):
				t.Fatalf("in a mesh %s monitors %s: %v", y, x, watches)
			case !mesh && watches && hidden[y]:
				t.Fatalf("%s monitors %s and can't be dialed", y, x)
			case !mesh && !hidden[x] && !hidden[y] && watches != slices.Contains(monitors[y], x):
				t.Fatalf("%s monitors %s: %v, the other way not so", y, x, watches)
			}
		}
		if !mesh && len(theirs) == 0 && len(all)-len(hidden) > 1 {
			t.Fatalf("no node monitors %s", x)
		}
	}
}

// TestWantedLinks: a node dials the nodes that it monitors, and no others. The node
// with the lower id dials at once, the other only after it has given the first one
// time.
func TestWantedLinks(t *testing.T) {
	all := ids(40)
	l := newFixture("n020")
	others := slices.DeleteFunc(slices.Clone(all), func(id string) bool { return id == "n020" })
	l.link(others[0])
	var g wire.Gossip
	for _, id := range others {
		g.Records = append(g.Records, recordOf(id, 1))
	}
	l.deliver(others[0], &g)
	dialed := func() (ids []string) {
		for _, d := range l.out.Dials {
			ids = append(ids, d.Node)
		}
		slices.Sort(ids)
		return ids
	}
	var lower, rest []string
	for _, id := range l.m.Monitors("n020") {
		if id != others[0] {
			rest = append(rest, id)
			if id > "n020" {
				lower = append(lower, id)
			}
		}
	}
	l.advance(150 * 1e6)
	if diff := cmp.Diff(lower, dialed()); diff != "" {
		t.Errorf("at once: %s", diff)
	}
	l.advance(2500 * 1e6)
	if diff := cmp.Diff(rest, dialed()); diff != "" {
		t.Errorf("after a while: %s", diff)
	}
}
