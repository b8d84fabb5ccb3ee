package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A symptom is something in an overview that needs an operator's attention.
type symptom struct {
	Kind     string   `json:"kind"`
	Function string   `json:"function,omitempty"`
	Locs     []string `json:"locs,omitempty"`
	Nodes    []string `json:"nodes,omitempty"`
	Text     string   `json:"text"`
	Message  string   `json:"message,omitempty"` // of the latest error

	rank int
}

// The ranks of symptoms, most urgent first.
const (
	rankUnroutable = iota
	rankFailing
	rankDied
	rankNode
	rankHung
	rankSlow
	rankWithdrawn // may be deliberate
	rankUnknown   // callers can make up any number of names
)

const (
	// A shard or node is slow if its median is slowFactor times that of a typical one, and slowMargin more. The
	// factor exceeds the histogram's error.
	slowFactor = 3
	slowMargin = 10 * time.Millisecond

	// A call may be hung if it has run for hungAfter, and hungFactor times as long as the function's median.
	hungAfter  = time.Second
	hungFactor = 10

	// recentFor is how long an error remains a problem. A function may be called less often than it is sampled.
	recentFor = 5 * time.Minute
)

// functionState is what an overview knows about one function.
type functionState struct {
	name   string
	all    []*functionLoad // registrations
	parts  []*functionLoad // their shards
	onNode map[string]*traffic
	recent []recentError // within recentFor, newest first
}

// findProblems returns the symptoms of an overview. onNode has the traffic by function and node name.
func findProblems(o *overview, onNode map[string]map[string]*traffic) []symptom {
	list := []symptom{}
	for i := range o.Nodes {
		if n := &o.Nodes[i]; n.urgency() > alive {
			list = append(list, symptom{Kind: "node", Nodes: []string{n.Name}, Text: cmp.Or(n.Error, n.State), rank: rankNode})
		}
	}
	functions := make(map[string]*functionState)
	for _, f := range o.Functions {
		if functions[f.Name] == nil {
			functions[f.Name] = &functionState{name: f.Name, onNode: onNode[f.Name]}
		}
		s := functions[f.Name]
		s.all, s.parts = append(s.all, f), append(s.parts, f.parts()...)
	}
	for i := range o.Recent {
		if e := &o.Recent[i]; functions[e.Function] != nil && o.Time.Sub(e.Time) < recentFor {
			functions[e.Function].recent = append(functions[e.Function].recent, *e)
		}
	}
	var unknown []*functionState
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		s := functions[name]
		if s.isUnknown() {
			unknown = append(unknown, s)
			continue
		}
		for _, f := range slices.Concat(s.losses(), s.failures(o.Time), s.hung(), s.slow()) {
			f.Function = functionName(name)
			list = append(list, f)
		}
	}
	list = append(list, unknownNames(unknown, o.Time)...)
	slices.SortStableFunc(list, func(a, b symptom) int { return a.rank - b.rank })
	return list
}

// functionName returns what to call the function of an entry of mpreg.activity.
func functionName(name string) string { return cmp.Or(name, "(other)") }

// locsWhere returns the locs of the shards for which test is true.
func (s *functionState) locsWhere(test func(*functionLoad) bool) (locs []string) {
	for _, part := range s.parts {
		if len(part.Locs) > 0 && test(part) {
			locs = append(locs, strings.Join(part.Locs, "+"))
		}
	}
	slices.Sort(locs)
	return slices.Compact(locs)
}

// nodesWhere returns the names of the nodes for which test is true.
func (s *functionState) nodesWhere(test func(*traffic) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.onNode)), func(node string) bool { return !test(s.onNode[node]) })
}

// losses returns a symptom for each node that was the last provider of something.
func (s *functionState) losses() (list []symptom) {
	byNode := make(map[string][]*functionLoad)
	for _, part := range s.parts {
		if part.Lost != "" {
			byNode[part.LostNode] = append(byNode[part.LostNode], part)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		latest := slices.MinFunc(byNode[node], func(a, b *functionLoad) int { return cmp.Compare(a.LostMS, b.LostMS) })
		f := symptom{
			Kind: "no_provider", Locs: s.locsWhere(func(p *functionLoad) bool { return p.Lost != "" && p.LostNode == node }),
			Text: fmt.Sprintf("no provider for %s: node %s %s", briefMS(latest.LostMS), node, latest.Lost), rank: rankWithdrawn,
		}
		switch latest.Lost {
		case "died":
			f.rank = rankDied
		case "disconnected":
			f.Text, f.rank = fmt.Sprintf("no provider for %s: its worker on node %s disconnected", briefMS(latest.LostMS), node), rankDied
		case "unregistered":
			f.Text += " it, or its worker exited"
		}
		if all := sumOf(byNode[node]); all.Failed > 0 {
			f.Text, f.rank = f.Text+"; "+all.describeErrors(), rankUnroutable
		}
		list = append(list, f)
	}
	return list
}

// hung returns a symptom if some call has run for much longer than is usual.
func (s *functionState) hung() []symptom {
	all := sumOf(s.all)
	limit := milliseconds(max(hungAfter, hungFactor*all.tookEver.quantile(0.5)))
	if all.Oldest < limit {
		return nil
	}
	return []symptom{{
		Kind: "hung", rank: rankHung, Text: fmt.Sprintf("%s running, the oldest for %s", callCount(int64(all.Running)), briefMS(all.Oldest)),
		Locs:  s.locsWhere(func(p *functionLoad) bool { return p.Oldest >= limit }),
		Nodes: s.nodesWhere(func(t *traffic) bool { return t.Oldest >= limit }),
	}}
}

// slow returns symptoms if some shards, or else some nodes, are much slower than the rest. If no call has finished
// since the last sample, it judges by all earlier calls. Their order is unknown, so one fast call counts as a recovery.
func (s *functionState) slow() (list []symptom) {
	idle := sumOf(s.all).ran == 0
	median := func(t *traffic) time.Duration {
		if idle {
			return t.tookEver.quantile(0.5)
		}
		return t.took.quantile(0.5)
	}
	var shards []*traffic
	for _, part := range s.parts {
		shards = append(shards, &part.traffic)
	}
	typical, slow := outliers(shards, median, idle)
	if len(slow) == 0 {
		typical, slow = outliers(slices.Collect(maps.Values(s.onNode)), median, idle)
	}
	for len(slow) > 0 { // a symptom for each group whose medians the histogram cannot tell apart
		slowest, group := median(slow[0]), make(map[*traffic]bool)
		for ; len(slow) > 0 && 2*median(slow[0]) >= slowest; slow = slow[1:] {
			group[slow[0]] = true
		}
		f := symptom{
			Kind: "slow", rank: rankSlow, Text: fmt.Sprintf("slow: p50 is %s, elsewhere %s", brief(slowest), brief(typical)),
			Locs:  s.locsWhere(func(p *functionLoad) bool { return group[&p.traffic] }),
			Nodes: s.nodesWhere(func(t *traffic) bool { return group[t] }),
		}
		for _, part := range s.parts {
			if group[&part.traffic] {
				f.Nodes = append(f.Nodes, part.providers...)
			}
		}
		if f.Nodes = slices.Compact(slices.Sorted(slices.Values(f.Nodes))); idle {
			f.Text += " (in earlier calls)"
		}
		list = append(list, f)
	}
	return list
}

// outliers returns the lower median of the medians of some shards or nodes, and those that are slow, slowest first.
// It ignores those without calls and, if always is set, counts none as slow that has ever been fast.
func outliers(all []*traffic, median func(*traffic) time.Duration, always bool) (typical time.Duration, slow []*traffic) {
	all = slices.DeleteFunc(all, func(t *traffic) bool { return median(t) == 0 })
	if len(all) == 0 {
		return 0, nil
	}
	slices.SortFunc(all, func(a, b *traffic) int { return cmp.Compare(median(b), median(a)) })
	typical = median(all[len(all)/2])
	limit := max(slowFactor*typical, typical+slowMargin)
	return typical, slices.DeleteFunc(all, func(t *traffic) bool {
		fastest := slices.IndexFunc(t.tookEver.counts, func(n int64) bool { return n > 0 })
		return median(t) < limit || always && t.tookEver.bound(fastest) < limit
	})
}
