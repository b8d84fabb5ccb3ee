package route

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestAnyReplicaTakesOver compares choices with an exhaustive search: a call goes to the best match of an
// untried node, and to the best rank among the healthy ones if there are any.
func TestAnyReplicaTakesOver(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		d := generator{rt}
		h, _ := newFixture(t, 0)
		h.unregister("f")
		q := &Query{Function: "f", Locs: d.words("wanted"), Key: rapid.Uint64Range(0, 1).Draw(rt, "key")}
		if len(q.Locs) > 0 && rapid.Bool().Draw(rt, "uncached") {
			q.Locs = slices.Repeat(q.Locs, maxCachedLocs+1)
		}
		ranks := make(map[*Node]int)
		offer := func(n *Node, locs, resources []string) {
			rank := len(missingLocs(locs, q.Locs))
			if best, ok := ranks[n]; (!ok || rank < best) && len(missingLocs(q.Locs, slices.Concat(locs, resources))) == 0 {
				ranks[n] = rank
			}
		}
		local := d.words("local")
		h.register("f", local...)
		offer(&h.node, local, nil)
		nodes := []*Node{&h.node}
		for i := range 4 {
			c := catalogOf(d.resources(), d.offers(5)...)
			n := h.join(fmt.Sprint(i), c)
			nodes = append(nodes, n)
			for _, o := range c.Functions {
				if o.Name == "f" {
					offer(n, o.Locs, c.Resources)
				}
			}
		}
		var tried []*Node
		best := math.MaxInt
		for _, n := range nodes {
			switch rapid.SampledFrom([]string{"healthy", "tried", "suspect"}).Draw(rt, "state") {
			case "tried":
				tried = append(tried, n)
				delete(ranks, n)
			case "suspect":
				n.SetSuspect(true)
			default:
				if rank, ok := ranks[n]; ok {
					best = min(best, rank)
				}
			}
		}
		c, reason := h.Choose(q, tried)
		if (reason == Found) != (len(ranks) > 0) {
			rt.Fatalf("got %v with %d replicas", reason, len(ranks))
		}
		if reason != Found {
			return
		}
		if rank, ok := ranks[c.Target.Node]; !ok || best < math.MaxInt && (rank != best || !c.Usable()) {
			rt.Fatalf("got node %s of rank %d, want a healthy one of rank %d", c.Target.Node.ID, rank, best)
		}
	})
}
