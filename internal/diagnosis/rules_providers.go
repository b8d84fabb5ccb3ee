package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// noProvider returns a problem for each cause for which shards have lost their last provider.
func (f *function) noProvider(s *Sample) []*Problem {
	byCause := make(map[string][]*shard)
	for _, shard := range f.shards {
		if cause := shard.loss.Cause; cause != "" {
			byCause[cause] = append(byCause[cause], shard)
		}
	}
	var problems []*Problem
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		shards := byCause[cause]
		all := sum(shards)
		detail := sentences(lastProviders(shards), f.afterRestart(s, shards[0].loss))
		missed := f.latestUnroutable(s, shards)
		if all.Errors > 0 {
			detail = sentences(detail, rate(all.Errors)+" calls/s fail.", partialAnswers(all.Partial))
		} else if missed != nil {
			detail = sentences(detail, "A call failed "+age(s.Time.Sub(missed.Time))+" ago.")
		}
		p := f.problem(&finding{
			kind: NoProvider, predicate: "has no provider", shards: shards, detail: detail,
			critical: all.Errors > 0 || missed != nil || cause == died || cause == disconnected, // the other causes may be deliberate
		})
		p.Key = cause + ", " + string(NoProvider) + ": " + f.name
		p.loss = shards[0].loss
		problems = append(problems, p)
	}
	return problems
}

// latestUnroutable returns the latest call that has missed some lost shards, or nil. Calls may be too rare for the rates.
func (f *function) latestUnroutable(s *Sample, shards []*shard) *RecentError {
	lost := newShardSet(shards)
	for _, e := range f.errors {
		if e.isUnroutable() && lost.matches(e.Locs) && s.Time.Sub(e.Time) < min(RecentFor, shards[0].loss.Age) {
			return e
		}
	}
	return nil
}

// lastProviders says what became of the providers of shards that were lost for the same cause.
func lastProviders(shards []*shard) string {
	byNode := make(map[string]Loss)
	for _, s := range shards {
		byNode[s.loss.Node] = byNode[s.loss.Node].Merge(s.loss)
	}
	var events []string
	for _, loss := range byNode {
		events = append(events, loss.describe())
	}
	text := "Last provider: " + health.Abbreviate(events)
	if len(events) > 1 {
		text = "Last providers: " + health.Abbreviate(events)
	}
	if shards[0].loss.Cause == unregistered {
		text += ", or its worker stopped"
	}
	return text + "."
}

// afterRestart says what a node provides that has stopped, and is back without a shard. It may have a wrong loc or version.
func (f *function) afterRestart(s *Sample, loss Loss) string {
	isBack := func(n Node) bool { return n.Member.Name == loss.Node && n.Member.State == mpreg.MemberAlive }
	if loss.Cause == unregistered || loss.Cause == disconnected || !slices.ContainsFunc(s.Nodes, isBack) {
		return ""
	}
	var locs []string
	for _, p := range f.providers {
		if isBack(*p.node) {
			locs = append(locs, p.Locs...)
			locs = append(locs, p.node.Member.Resources...)
		}
	}
	if len(locs) == 0 {
		return loss.Node + " is back, but does not provide it."
	}
	return loss.Node + " is back, and provides it at " + health.Abbreviate(locs) + "."
}

func (l Loss) describe() string {
	node := cmp.Or(l.Node, "its node")
	switch l.Cause {
	case unregistered:
		return fmt.Sprintf("unregistered on %s %s ago", node, age(l.Age))
	case disconnected:
		return fmt.Sprintf("a worker on %s disconnected %s ago", node, age(l.Age))
	}
	return fmt.Sprintf("%s %s %s ago", node, l.Cause, age(l.Age))
}

func partialAnswers(perSecond float64) string {
	if perSecond == 0 {
		return ""
	}
	return rate(perSecond) + " calls/s are missing from partial answers."
}
