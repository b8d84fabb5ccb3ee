package diagnosis

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/health"
)

// A report is a symptom that a node has found in itself.
type report struct {
	node *Node
	*mpreg.Symptom
}

func reportsOf(s *Sample) (list []report) {
	for i := range s.Nodes {
		for k := range s.Nodes[i].Status.Symptoms {
			list = append(list, report{&s.Nodes[i], &s.Nodes[i].Status.Symptoms[k]})
		}
	}
	return list
}

// aboutFunction reports whether the rules for functions cover r.
func (r report) aboutFunction() bool {
	return r.Function != "" && slices.Contains([]string{health.Slow, health.Hung, health.Changed, health.Idle, health.Surge, health.Event}, r.Kind)
}

// fromProvider reports whether r is about the runs of a function, and not its workers or the calls that a node forwards.
func (r report) fromProvider() bool { return r.Subject == r.Function }

func (r report) began(s *Sample) string {
	if r.Since.IsZero() {
		return ""
	}
	return "It began " + age(s.Time.Sub(r.Since)) + " ago."
}

// symptomProblems returns a problem for each other symptom, with all the nodes that have it. It quotes the first of those.
func symptomProblems(s *Sample, functions []*function) (problems []*Problem) {
	byKey := make(map[string][]report)
	for _, r := range reportsOf(s) {
		if key := r.Kind + ": " + r.Summary; !r.aboutFunction() {
			byKey[key] = append(byKey[key], r)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		first := byKey[key][0]
		p := &Problem{Key: key, Kind: Kind(first.Kind), Detail: first.Detail, Message: first.Cause, Function: first.Function}
		if i := slices.IndexFunc(functions, func(f *function) bool { return f.name == p.Function }); i >= 0 && p.Function != "" {
			f := functions[i]
			if first.Kind != health.Down && f.rejected() != nil { // that problem says more, and cancels the rest of a fan-out
				continue
			}
			if (first.Kind == health.Failing || first.Kind == health.Canceled) && f.timedOut() != nil { // what timeouts are to a provider
				continue
			}
			p.Quotes = first.Kind == health.Down || first.Kind == health.Failing
			if first.Kind == health.Refused {
				p.Key = f.key(Rejected) // which it may become
			} else if p.Quotes && first.fromProvider() {
				p.Key = f.key(Failing)
				p.Kind = Failing
			}
			if p.Quotes {
				f.quoteLatest(&finding{quotes: func(e *RecentError) bool { return e.Node == first.node.Member.Name && s.isRecent(e) }}, p)
			}
		}
		p.Detail = sentences(p.Detail, first.began(s))
		var nodes []*Node
		for _, r := range byKey[key] {
			nodes = append(nodes, r.node)
			p.Critical = p.Critical || r.Critical
		}
		p.Title = first.Summary + after("on", nodeNames(nodes))
		problems = append(problems, p.on(nodes...))
	}
	return problems
}

// explainEffects marks the problems of the functions that wait for a slow one as its effects. A cause is as urgent as they are.
func explainEffects(problems []*Problem, functions []*function) {
	byFunction := make(map[string][]*Problem)
	for _, p := range problems {
		if slices.Contains([]Kind{Slow, LongRunning, TimedOut, Failing, Rejected}, p.Kind) {
			byFunction[p.Function] = append(byFunction[p.Function], p)
		}
	}
	waits := make(map[[2]string]bool) // by caller and callee
	for _, f := range functions {
		causes := filter(byFunction[f.name], func(p *Problem) bool { return p.Kind != Failing && p.Kind != Rejected })
		if len(causes) == 0 {
			continue
		}
		for caller := range setOf(f.callers) {
			waits[[2]string{caller, f.name}] = true
			for _, effect := range byFunction[caller] {
				effect.causes = append(effect.causes, f.name)
				causes[0].Critical = causes[0].Critical || effect.Critical
			}
		}
	}
	for _, p := range problems {
		mutual := filter(p.causes, func(cause string) bool { return waits[[2]string{cause, p.Function}] })
		if len(mutual) > 0 {
			p.Detail += " It and " + health.Abbreviate(mutual) + " call each other, which may be a cycle."
		} else if len(p.causes) > 0 {
			p.Detail += " This may be an effect: it waits for " + health.Abbreviate(p.causes) + "."
		}
	}
}
