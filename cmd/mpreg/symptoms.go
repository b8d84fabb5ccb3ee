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
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		s := functions[name]
		for _, f := range slices.Concat(s.losses(), s.failures(o.Time), s.hung(), s.slow()) {
			f.Function = functionName(name)
			list = append(list, f)
		}
	}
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

// failures returns a symptom if the function has errors that no lost provider explains.
func (s *functionState) failures(now time.Time) []symptom {
	lost := slices.DeleteFunc(slices.Clone(s.parts), func(p *functionLoad) bool { return p.Lost == "" })
	all, explained := sumOf(s.all), sumOf(lost)
	const epsilon = 1e-6 // rates are added up in different orders
	all.Failed, all.Unroutable, all.Partial = all.Failed-explained.Failed, all.Unroutable-explained.Unroutable, all.Partial-explained.Partial
	recent := slices.DeleteFunc(slices.Clone(s.recent), func(e recentError) bool {
		return slices.ContainsFunc(lost, func(p *functionLoad) bool { return slices.Equal(p.Locs, e.Locs) })
	})
	f := symptom{
		Kind: "errors", rank: rankFailing,
		Locs:  s.locsWhere(func(p *functionLoad) bool { return p.Lost == "" && p.Failed+p.failedRuns > 0 }),
		Nodes: s.nodesWhere(func(t *traffic) bool { return t.failedRuns > 0 }),
	}
	switch {
	case all.Failed > epsilon:
		f.Text = all.describeErrors()
	case len(f.Nodes) > 0:
		f.Text = "attempts fail, but callers get no errors"
	case len(recent) > 0:
		f.Locs, f.Nodes, f.rank = recent[0].Locs, []string{recent[0].Node}, rankSlow
		f.Text = "failed " + brief(max(now.Sub(recent[0].Time), 0)) + " ago"
	default:
		return nil
	}
	if len(recent) > 0 {
		f.Message = recent[0].Message
	}
	return []symptom{f}
}

// describeErrors returns the rate of errors, and their kinds.
func (t *traffic) describeErrors() string {
	var kinds []string
	for i, rate := range []float64{t.Unroutable, t.Rejected, t.TimedOut, t.Partial} {
		if rate >= 0.05 {
			kinds = append(kinds, amount(rate)+" "+[]string{"unroutable", "rejected", "timed out", "in partial answers"}[i])
		}
	}
	if len(kinds) == 0 {
		return amount(t.Failed) + " errors/s"
	}
	return fmt.Sprintf("%s errors/s (%s)", amount(t.Failed), strings.Join(kinds, ", "))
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

// slow returns a symptom if some shards, or else some nodes, are much slower than the rest. If no call has finished
// since the last sample, it judges by all earlier calls.
func (s *functionState) slow() []symptom {
	idle := sumOf(s.all).ran == 0
	median := func(t *traffic) time.Duration {
		if idle {
			return t.tookEver.quantile(0.5)
		}
		return t.took.quantile(0.5)
	}
	var ofShards, ofNodes []time.Duration
	for _, part := range s.parts {
		ofShards = append(ofShards, median(&part.traffic))
	}
	for _, t := range s.onNode {
		ofNodes = append(ofNodes, median(t))
	}
	f := symptom{Kind: "slow", rank: rankSlow}
	typical, limit, slowest := outliers(ofShards)
	if slowest >= limit {
		f.Locs = s.locsWhere(func(p *functionLoad) bool { return median(&p.traffic) >= limit })
		for _, part := range s.parts {
			if median(&part.traffic) >= limit {
				f.Nodes = append(f.Nodes, part.providers...)
			}
		}
		f.Nodes = slices.Compact(slices.Sorted(slices.Values(f.Nodes)))
	} else if typical, limit, slowest = outliers(ofNodes); slowest >= limit {
		f.Nodes = s.nodesWhere(func(t *traffic) bool { return median(t) >= limit })
	} else {
		return nil
	}
	if f.Text = fmt.Sprintf("slow: p50 is %s, elsewhere %s", brief(slowest), brief(typical)); idle {
		f.Text += " (in earlier calls)"
	}
	return []symptom{f}
}

// outliers returns the lower median of some latencies, from which one is slow, and the highest. It ignores zeros.
func outliers(latencies []time.Duration) (typical, limit, highest time.Duration) {
	latencies = slices.DeleteFunc(latencies, func(d time.Duration) bool { return d == 0 })
	if len(latencies) == 0 {
		return 0, slowMargin, 0
	}
	slices.Sort(latencies)
	typical = latencies[(len(latencies)-1)/2]
	return typical, max(slowFactor*typical, typical+slowMargin), latencies[len(latencies)-1]
}
