package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// hung finds calls that have run for much longer than is usual at the function's slowest shard.
func (f *function) hung() *Problem {
	usual := f.total.usual()
	for _, s := range f.shards {
		if s.total.Running > 0 {
			usual = max(usual, s.total.usual())
		}
	}
	old := func(x *Figures) bool { return health.IsHung(x.Oldest, usual) }
	if !old(&f.total) {
		return nil
	}
	nodes := f.nodesWhere(old)
	running := 0
	for _, n := range nodes {
		running += f.onNode[n].Running
	}
	comparison := "None has finished yet."
	if usual > 0 {
		comparison = "A call usually takes " + health.Duration(usual) + "."
	} else if f.total.unsuccessfulEver > 0 {
		comparison = "Most of its calls have not succeeded."
	}
	comparison = cmp.Or(f.stall, comparison)
	return f.problem(&finding{
		kind: LongRunning, predicate: "may be hung", shards: f.affectedShards(old), nodes: nodes,
		detail: fmt.Sprintf("%s running there, the oldest for %s. %s", count(running, "call"), health.Duration(f.total.Oldest), comparison),
	})
}

// slow finds shards or nodes that are much slower than the rest, or else than they used to be.
func (f *function) slow(s *Sample) *Problem {
	found := cmp.Or(f.slowShards(), f.slowNodes())
	contradicts := func(r report) bool { return r.fromProvider() && !slices.Contains(found.nodes, r.node) }
	if found == nil || slices.ContainsFunc(f.slowdowns, contradicts) { // nodes have seen more calls than a sample has
		found = f.slowerThanBefore(s)
	}
	if found == nil {
		return nil
	}
	return f.problem(found)
}

// slowShards compares shards only if most are alike. Otherwise they do different work, as models of several sizes do.
func (f *function) slowShards() *finding {
	c := comparison{idle: f.total.Runs == 0}
	byShard := make([]*Figures, len(f.shards))
	for i, s := range f.shards {
		byShard[i] = &s.total
	}
	if !c.compare(byShard) || !c.mostAlike {
		return nil
	}
	found := &finding{kind: Slow, predicate: "is slow", detail: c.describe("at its other locs")}
	found.shards = f.shardsWhere(func(s *shard) bool { return c.isSlow(&s.total) })
	for _, s := range found.shards {
		found.nodes = append(found.nodes, s.nodesWhere(func(x *Figures) bool { return c.median(x) > 0 })...)
	}
	return found
}

// slowNodes compares the nodes of each shard.
func (f *function) slowNodes() *finding {
	found := &finding{kind: Slow, predicate: "is slow"}
	for _, s := range f.shards {
		if c := (comparison{idle: s.total.Runs == 0}); c.compare(slices.Collect(maps.Values(s.onNode))) {
			found.shards = append(found.shards, s)
			found.nodes = append(found.nodes, s.nodesWhere(c.isSlow)...)
			found.detail = cmp.Or(found.detail, c.describe("on its other nodes"))
		}
	}
	if len(found.nodes) == 0 {
		return nil
	}
	return found
}

func (f *function) slowerThanBefore(s *Sample) *finding {
	if len(f.slowdowns) == 0 {
		return nil
	}
	found := &finding{kind: Slow, predicate: "is slower than before"}
	reports := filter(f.slowdowns, report.fromProvider)
	if len(reports) == 0 {
		reports = f.slowdowns
		found.predicate += " for callers"
		found.detail = "Those are forwarded calls. They may now go to a new or slower provider, or the network or the CPU of these nodes is slow."
	}
	found.detail = sentences(reports[0].Detail, found.detail, reports[0].began(s))
	slow := make(map[string]bool)
	for _, r := range reports {
		found.nodes = append(found.nodes, r.node)
		slow[Key("", r.Locs)] = true
	}
	found.shards = f.shardsWhere(func(s *shard) bool { return slow[Key("", s.locs)] })
	if first := reports[0]; first.fromProvider() && f.byLocs[Key("", first.Locs)] != nil {
		found.nodes = append(found.nodes, f.byLocs[Key("", first.Locs)].asSlowAs(first.node)...)
	}
	return found
}

// asSlowAs returns the nodes that have always been about as slow as n has become. They have no faster past to compare with.
func (g *group) asSlowAs(n *Node) []*Node {
	own := g.onNode[n]
	if own == nil {
		return nil
	}
	median := own.Took.Median()
	if !health.IsSlow(median, own.tookEver.Fastest()/2) && health.IsSlow(own.tookEver.Quantile(1), median) { // only some calls are slow
		return nil
	}
	return g.nodesWhere(func(x *Figures) bool { return 2*x.usual() > median })
}

// A comparison finds the slow ones among the shards or the nodes of a function. If no call has finished recently, it
// compares all earlier calls.
type comparison struct {
	idle bool // it judges by all earlier calls

	typical, slowest time.Duration // medians
	slow             int
	mostAlike        bool // most medians are close to the typical one
}

func (c *comparison) median(x *Figures) time.Duration {
	if c.idle {
		return x.tookEver.Median()
	}
	return x.Took.Median()
}

// compare reports whether any of the figures are slow.
func (c *comparison) compare(all []*Figures) bool {
	var medians []time.Duration
	for _, x := range all {
		healthy := x.failedShare() <= 0.5 && x.unsuccessful().Ratio() < 0.5 // errors and canceled streams are often short
		if median := c.median(x); median > 0 && healthy {
			medians = append(medians, max(median, x.usual())) // a few calls can be fast by chance
		}
	}
	if len(medians) == 0 {
		return false
	}
	slices.Sort(medians)
	c.typical = medians[(len(medians)-1)/2]
	alike := filter(medians, func(d time.Duration) bool {
		return (d - c.typical).Abs() <= max(min(d, c.typical), health.SlowMargin/2)
	})
	c.mostAlike = 2*len(alike) > len(medians)
	for _, x := range filter(all, c.isSlow) {
		c.slow++
		c.slowest = max(c.slowest, c.median(x))
	}
	return c.slow > 0
}

func (c *comparison) isSlow(x *Figures) bool {
	median := c.median(x)
	switch {
	case !health.IsSlow(median, c.typical):
		return false
	case x.tookEver.Count() >= slowCalls && health.IsSlow(x.tookEver.Fastest()-1, c.typical):
		return true
	case c.idle: // the order of earlier calls is unknown, so a fast one counts as a recovery
		return false
	}
	return x.Took.Count() >= slowCalls || median >= c.typical+slowMarginOfFew
}

func (c *comparison) describe(elsewhere string) string {
	median := "Median"
	if c.idle {
		median += " of earlier calls"
	}
	if c.slow > 1 {
		median += " up to"
	}
	return fmt.Sprintf("%s %s, against %s %s.", median, health.Duration(c.slowest), health.Duration(c.typical), elsewhere)
}
