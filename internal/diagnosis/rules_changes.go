package diagnosis

import (
	"slices"

	"github.com/mpreg/mpreg/internal/health"
)

// changed returns what nodes have found changed in the function's calls. They may only have forwarded those, so the title
// names none. If the function already has a problem with errors, a new error says nothing more.
func (f *function) changed(s *Sample, hasErrors bool) (problems []*Problem) {
	seenBy := make(map[string][]string)
	for _, r := range f.changes {
		seenBy[r.Summary] = append(seenBy[r.Summary], r.node.Member.Name)
	}
	for _, r := range f.changes {
		if r.Kind == health.Idle && f.called || r.Cause != "" && hasErrors {
			continue
		}
		p := &Problem{Key: r.Summary, Kind: Kind(r.Kind), Title: r.Summary, Function: f.name, Message: r.Cause}
		p.Detail = sentences("Seen"+after("by", seenBy[r.Summary])+":", r.Detail, r.began(s))
		if r.Cause != "" {
			p.Key = f.key(Failing)
			p.Quotes = true
			f.quoteLatest(&finding{quotes: func(e *RecentError) bool { return e.class() == r.Cause }}, p)
		}
		problems = append(problems, p)
	}
	return problems
}

// explainOverload adds a surge of calls to the problems that it may cause: that of the same function, or else any.
func explainOverload(s *Sample, problems []*Problem) {
	surges := filter(reportsOf(s), func(r report) bool { return r.Kind == health.Surge })
	for _, p := range problems {
		if len(surges) > 0 && slices.Contains([]Kind{Slow, TimedOut, Rejected, health.Limit, health.Canceled}, p.Kind) {
			r := surges[max(slices.IndexFunc(surges, func(r report) bool { return r.Function == p.Function }), 0)]
			p.Detail += " " + r.Summary + " on " + r.node.Member.Name + " " + age(s.Time.Sub(r.Since)) + " ago."
		}
	}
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
		if r, ok := changes[p.Function]; ok && p.Kind != NoProvider {
			p.Detail += " Around its start, " + r.Summary + "."
		}
	}
}
