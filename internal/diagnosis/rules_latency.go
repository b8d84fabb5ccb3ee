package diagnosis

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// hung finds calls that have run for much longer than is usual.
func (f *function) hung() *Problem {
	usual := f.total.usual()
	limit := max(HungAfter, HungFactor*usual)
	if f.total.Oldest < limit {
		return nil
	}
	old := func(x *Figures) bool { return x.Oldest >= limit }
	nodes := f.nodesWhere(old)
	running := 0
	for _, n := range nodes {
		running += f.onNode[n].Running
	}
	comparison := "None has finished yet."
	if usual > 0 {
		comparison = "A call usually takes " + duration(usual) + "."
	} else if f.total.unsuccessfulEver > 0 {
		comparison = "Most earlier calls did not succeed."
	}
	return f.problem(&finding{
		kind: LongRunning, predicate: "may be hung", shards: f.affectedShards(old), nodes: nodes,
		detail: fmt.Sprintf("%s running there, the oldest for %s. %s", count(running, "call"), duration(f.total.Oldest), comparison),
	})
}

// slow finds shards, or else nodes, that are much slower than the rest. If no call has finished recently, it
// compares all earlier calls.
func (f *function) slow() *Problem {
	c := comparison{idle: f.total.Runs == 0}
	byShard := make([]*Figures, len(f.shards))
	for i, s := range f.shards {
		byShard[i] = &s.total
	}
	found := &finding{kind: Slow, predicate: "is slow"}
	elsewhere := "at its other locs"
	switch {
	case c.compare(byShard):
		found.shards = f.shardsWhere(func(s *shard) bool { return c.isSlow(&s.total) })
		for _, s := range found.shards {
			found.nodes = append(found.nodes, s.nodesWhere(func(x *Figures) bool { return c.median(x) > 0 })...)
		}
	case c.compare(slices.Collect(maps.Values(f.onNode))):
		found.nodes = f.nodesWhere(c.isSlow)
		elsewhere = "on its other nodes"
	default:
		return nil
	}
	found.detail = c.describe(elsewhere)
	return f.problem(found)
}

// A comparison finds the slow ones among the shards or the nodes of a function.
type comparison struct {
	idle bool // it judges by all earlier calls

	typical, slowest time.Duration // medians
	slow             int
}

func (c *comparison) median(x *Figures) time.Duration {
	if c.idle {
		return x.tookEver.median()
	}
	return x.Took.median()
}

// compare reports whether any of the figures are slow.
func (c *comparison) compare(all []*Figures) bool {
	var medians []time.Duration
	for _, x := range all {
		healthy := x.failedShare() <= 0.5 && (!c.idle || x.usual() > 0) // errors are often fast
		if median := c.median(x); median > 0 && healthy {
			medians = append(medians, median)
		}
	}
	if len(medians) == 0 {
		return false
	}
	slices.Sort(medians)
	c.typical = medians[(len(medians)-1)/2]
	for _, x := range filter(all, c.isSlow) {
		c.slow++
		c.slowest = max(c.slowest, c.median(x))
	}
	return c.slow > 0
}

func (c *comparison) isSlow(x *Figures) bool {
	limit := max(SlowFactor*c.typical, c.typical+SlowMargin)
	median := c.median(x)
	switch {
	case median < limit:
		return false
	case x.tookEver.Count() >= SlowCalls && x.tookEver.fastest() > limit:
		return true
	case c.idle: // the order of earlier calls is unknown, so a fast one counts as a recovery
		return false
	}
	return x.Took.Count() >= SlowCalls || median >= c.typical+SlowMarginOfFew
}

func (c *comparison) describe(elsewhere string) string {
	median := "Median"
	if c.idle {
		median += " of earlier calls"
	}
	if c.slow > 1 {
		median += " up to"
	}
	return fmt.Sprintf("%s %s, against %s %s.", median, duration(c.slowest), duration(c.typical), elsewhere)
}
