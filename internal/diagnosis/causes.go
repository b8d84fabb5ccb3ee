package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/health"
)

// mergeByKey keeps the first problem of each key, and names the others in its detail. One fault is often found several
// times: a function that is slow also times out, and a node that is dead also cannot be dialed.
func mergeByKey(problems []*Problem) (merged []*Problem) {
	const maxNamed = 3
	byKey := make(map[string][]*Problem)
	for _, p := range problems {
		byKey[p.Key] = append(byKey[p.Key], p)
		switch same := byKey[p.Key]; {
		case len(same) == 1:
			merged = append(merged, p)
		case p.Kind != Recent && len(same) <= 1+maxNamed:
			same[0].Detail = sentences(same[0].Detail, "Also: "+p.Title+".")
		}
	}
	return merged
}

// groupEffects moves each problem that another one may explain behind that cause. A cause is as urgent as its effects.
func groupEffects(problems []*Problem, functions []*function) (grouped []*Problem) {
	causeOf := findCauses(problems, functions)
	problems = explainEjections(problems, causeOf)
	effects := make(map[*Problem][]*Problem)
	var roots []*Problem
	for _, p := range problems {
		if root := rootCause(p, causeOf); root == p {
			roots = append(roots, p)
		} else {
			p.EffectOf = root.Key
			root.Critical = root.Critical || p.Critical
			effects[causeOf[p]] = append(effects[causeOf[p]], p)
		}
	}
	var add func([]*Problem)
	add = func(list []*Problem) {
		for _, p := range list {
			grouped = append(grouped, p)
			add(effects[p])
		}
	}
	sortByUrgency(roots)
	add(roots)
	return grouped
}

// findCauses returns the direct cause of each problem that has one. The result has no cycles.
func findCauses(problems []*Problem, functions []*function) map[*Problem]*Problem {
	causeOf := explainLosses(problems)
	byFunction := make(map[string]*Problem) // the most urgent problem of each
	for _, p := range slices.Backward(problems) {
		if p.Function != "" && p.Kind != Recent {
			byFunction[p.Function] = p
		}
	}
	// Callers include indirect ones, so the dependency with the fewest callers is the nearest.
	functions = slices.SortedStableFunc(slices.Values(functions), func(a, b *function) int { return len(a.callers) - len(b.callers) })
	for _, f := range functions {
		for _, caller := range f.callers {
			cause, effect := byFunction[f.name], byFunction[caller]
			switch {
			case cause == nil || effect == nil || causeOf[effect] != nil:
			case rootCause(cause, causeOf) == effect:
				effect.Detail += " It and " + f.name + " call each other, which may be a cycle."
			default:
				effect.Detail += " This may be an effect: it calls " + f.name + "."
				causeOf[effect] = cause
			}
		}
	}
	return causeOf
}

// explainLosses returns the problem of the node or worker that each lost provider belongs to.
func explainLosses(problems []*Problem) map[*Problem]*Problem {
	var members *Problem
	crashLoopOn := make(map[string]*Problem) // by the name of a node
	for _, p := range problems {
		if p.Key == membersKey {
			members = p
		}
		if p.Kind == WorkerCrashLoop {
			for _, name := range p.Nodes {
				crashLoopOn[name] = p
			}
		}
	}
	causeOf := make(map[*Problem]*Problem)
	for _, p := range problems {
		switch {
		case p.loss.Cause == disconnected:
			causeOf[p] = crashLoopOn[p.loss.Node]
		case p.loss.Cause == died && members != nil:
			causeOf[p] = members
			if members.Kind == health.Down && !strings.Contains(members.Detail, died) { // the member list has forgotten the node's name
				members.Detail += " " + p.loss.describe() + "."
			}
		}
	}
	return causeOf
}

// explainEjections joins an ejection with the problems that functions have on the same node. If several unrelated functions
// have a problem there and nowhere else, the node is their cause. Otherwise the function's problem says more, and the ejection
// becomes a part of its detail. explainEjections returns the problems that remain.
func explainEjections(problems []*Problem, causeOf map[*Problem]*Problem) []*Problem {
	for _, ejection := range filter(problems, func(p *Problem) bool { return p.ejected != "" }) {
		onNode := filter(problems, func(p *Problem) bool {
			return p.Function != "" && p.Kind != Recent && slices.Contains(p.Nodes, ejection.ejected)
		})
		confined := filter(onNode, func(p *Problem) bool { return len(p.Nodes) == 1 && causeOf[p] == nil })
		switch {
		case len(confined) > 1:
			for _, p := range confined {
				causeOf[p] = ejection
			}
		case len(onNode) > 0:
			cause := cmp.Or(append(confined, onNode...)...)
			cause.Detail = sentences(cause.Detail, ejection.Title+", so it gets only probes.")
			problems = filter(problems, func(p *Problem) bool { return p != ejection })
		}
	}
	return problems
}

func rootCause(p *Problem, causeOf map[*Problem]*Problem) *Problem {
	for causeOf[p] != nil {
		p = causeOf[p]
	}
	return p
}

// explainStarts adds to the problems of a function what else happened when they began. It quotes the node that has seen most.
func explainStarts(s *Sample, problems []*Problem) {
	changes := make(map[string]report)
	for _, r := range reportsOf(s) {
		if other, ok := changes[r.Function]; r.Kind == health.Event && (!ok || len(r.Summary) > len(other.Summary)) {
			changes[r.Function] = r
		}
	}
	for _, p := range problems {
		if r, ok := changes[p.Function]; ok && p.Kind != NoProvider && p.EffectOf == "" {
			p.Detail += " Shortly before it began, " + r.Summary + "."
		}
	}
}
