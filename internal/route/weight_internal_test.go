package route

import (
	"math"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

func (h *fixture) weigh(t testing.TB, n *Node, text string) {
	t.Helper()
	w, err := wire.ParseWeight(text)
	if err != nil {
		t.Fatal(err)
	}
	h.SetWeight(n, w)
}

// percentages returns the share of each node in many choices for q.
func (h *fixture) percentages(q Query, tried ...*Node) map[*Node]float64 {
	const calls = 20_000
	shares := make(map[*Node]float64)
	for range calls {
		q.Lot = Lot(h.NewSeed(), "command")
		choice, _ := h.Choose(&q, tried)
		shares[choice.Target.Node] += 100.0 / calls
	}
	return shares
}

func TestWeightsDivideCalls(t *testing.T) {
	for name, test := range map[string]struct {
		weights []string
		suspect int // the position of a suspect node, counted from 1
		want    []float64
	}{
		"one canary":                  {weights: []string{"10%", "", ""}, want: []float64{10, 45, 45}},
		"two canaries":                {weights: []string{"10%", "25%", ""}, want: []float64{10, 25, 65}},
		"exactly all":                 {weights: []string{"70%", "20%", "10%", ""}, want: []float64{70, 20, 10, 0}},
		"more than all":               {weights: []string{"100%", "60%", ""}, want: []float64{62.5, 37.5, 0}},
		"all have weights":            {weights: []string{"10%", "30%", "0%"}, want: []float64{25, 75, 0}},
		"all are at zero":             {weights: []string{"0%", "0%"}, want: []float64{50, 50}},
		"the canary is suspect":       {weights: []string{"10%", "0%", ""}, suspect: 1, want: []float64{0, 0, 100}},
		"the pool is suspect":         {weights: []string{"10%", "30%", "0%", ""}, suspect: 4, want: []float64{25, 75, 0, 0}},
		"a pool without a share next": {weights: []string{"100%", "0%", ""}, suspect: 1, want: []float64{0, 0, 100}},
		"only zero is left":           {weights: []string{"0%", ""}, suspect: 2, want: []float64{100, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			h, nodes := newSeededFixture(t, len(test.weights))
			h.unregister("f")
			h.Choose(&Query{Function: "f"}, nil) // caches a route, which the weights must replace
			for i, n := range nodes {
				h.weigh(t, n, test.weights[i])
				n.SetSuspect(i+1 == test.suspect)
			}
			got := h.percentages(Query{Function: "f"})
			for i, want := range test.want {
				if share := got[nodes[i]]; math.Abs(share-want) > min(want, 1.5) {
					t.Errorf("node %d: got %.2f%% of the calls, want %v%%", i, share, want)
				}
			}
		})
	}
}

func TestWeightHoldsForUncachedRoutes(t *testing.T) {
	locs := []string{"a", "b", "c", "d", "e"} // more than maxCachedLocs
	h, _ := newSeededFixture(t, 0)
	var canary *Node
	for _, id := range "abcdefghijklmnopqrst" { // more groups than a sample has, and two targets on each node
		canary = h.join(string(id), catalogOf(locs,
			wire.Offer{Name: "g", Locs: []string{"gpu0", string(id) + "0"}}, wire.Offer{Name: "g", Locs: []string{"gpu1", string(id) + "1"}}))
	}
	h.weigh(t, canary, "10%")
	if got := h.percentages(Query{Function: "g", Locs: locs})[canary]; math.Abs(got-10) > 1 {
		t.Errorf("got %.2f%% of the calls, want 10%%", got)
	}
}

func TestLotDecidesAlikeInEachLookup(t *testing.T) {
	h, nodes := newSeededFixture(t, 3)
	h.weigh(t, nodes[0], "50%")
	for range 200 {
		q := Query{Function: "f", Lot: Lot(h.NewSeed(), "command")}
		first, _ := h.Choose(&q, nil)
		q.Holders, q.RequireHolder = []Holder{{Node: nodes[0].ID}}, true
		if _, reason := h.Choose(&q, nil); (reason == Found) != (first.Target.Node == nodes[0]) {
			t.Fatalf("the call went to node %s, but a lookup that requires the canary ended with reason %d", first.Target.Node.ID, reason)
		}
	}
}

func TestWeightsCostNoAllocation(t *testing.T) {
	h, nodes := newSeededFixture(t, 20)
	h.weigh(t, nodes[0], "10%")
	if n := allocs.PerRun(t, 100, func() { h.Choose(&Query{Function: "f"}, nil) }); n > 0 {
		t.Errorf("got %v allocations for a choice, want none", n)
	}
	h.weigh(t, nodes[0], "0%")
	h.weigh(t, nodes[0], "")
	if h.hasWeights() || h.NewSeed() != 0 {
		t.Error("the table still looks for weights after the last one was cleared")
	}
}
