package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// An errorKind is a class of errors. Each has its own causes, and so its own symptom.
type errorKind int

const (
	ownErrors errorKind = iota // of the function
	unroutableErrors
	rejectedErrors
	timedOutErrors
	errorKinds
)

// minRate is the lowest rate that is not a rounding error of a difference.
const minRate = 1e-6

// only returns the errors of one kind.
func (t *traffic) only(kind errorKind) (part traffic) {
	switch kind {
	case unroutableErrors:
		part.Failed, part.Unroutable = t.Unroutable, t.Unroutable
	case rejectedErrors:
		part.Failed, part.Rejected = t.Rejected, t.Rejected
	case timedOutErrors:
		part.Failed, part.TimedOut = t.TimedOut, t.TimedOut
	default:
		part.Failed = t.Failed - t.Unroutable - t.Rejected - t.TimedOut
	}
	part.Partial = min(t.Partial, part.Failed)
	return part
}

// kind returns the kind that the error's code suggests. A function can return any code itself.
func (e *recentError) kind() errorKind {
	switch mpreg.Code(e.Code) {
	case mpreg.NotFound, mpreg.Unavailable:
		return unroutableErrors
	case mpreg.ResourceExhausted, mpreg.PermissionDenied, mpreg.InvalidArgument, mpreg.InvalidRequest:
		return rejectedErrors
	case mpreg.DeadlineExceeded:
		return timedOutErrors
	}
	return ownErrors
}

// failures returns a symptom for each kind of error that no lost provider explains.
func (s *functionState) failures(now time.Time) (list []symptom) {
	lost := slices.DeleteFunc(slices.Clone(s.parts), func(p *functionLoad) bool { return p.Lost == "" })
	all, explained := sumOf(s.all), sumOf(lost)
	all.Failed, all.Unroutable, all.Partial = all.Failed-explained.Failed, all.Unroutable-explained.Unroutable, all.Partial-explained.Partial
	all.Rejected, all.TimedOut = all.Rejected-explained.Rejected, all.TimedOut-explained.TimedOut
	recent := slices.DeleteFunc(slices.Clone(s.recent), func(e recentError) bool {
		return slices.ContainsFunc(lost, func(p *functionLoad) bool { return slices.Equal(p.Locs, e.Locs) })
	})
	for kind := range errorKinds {
		if f, found := s.failure(kind, &all, recent); found {
			list = append(list, f)
		}
	}
	if len(list) > 0 || len(recent) == 0 {
		return list
	}
	e := &recent[0]
	f := symptom{Kind: "errors", rank: rankSlow, Locs: e.Locs, Text: "failed " + brief(max(now.Sub(e.Time), 0)) + " ago", Message: e.Message}
	if e.kind() != unroutableErrors || s.provides(e.Node, e.Locs) { // otherwise the node only looked for a provider
		f.Nodes = []string{e.Node}
	}
	return []symptom{f}
}

// failure returns the symptom for one kind of the function's errors, if there are any.
func (s *functionState) failure(kind errorKind, all *traffic, recent []recentError) (f symptom, found bool) {
	has := func(t *traffic, kind errorKind) bool { return t.only(kind).Failed > minRate }
	recent = slices.DeleteFunc(slices.Clone(recent), func(e recentError) bool {
		return e.kind() != kind && (kind != ownErrors || has(all, e.kind()))
	})
	f = symptom{Kind: "errors", rank: rankFailing, Locs: s.locsWhere(func(p *functionLoad) bool {
		return p.Lost == "" && (has(&p.traffic, kind) || kind == ownErrors && p.failedRuns > 0 && p.TimedOut == 0)
	})}
	if kind == ownErrors || kind == timedOutErrors { // the others ran nowhere
		f.Nodes = s.nodesWhere(func(t *traffic) bool { return t.failedRuns > 0 })
	}
	// A node's failed runs include both of these kinds, so only the messages tell them apart.
	if has(all, ownErrors) && has(all, timedOutErrors) && len(recent) > 0 {
		f.Nodes = slices.DeleteFunc(f.Nodes, func(node string) bool {
			return !slices.ContainsFunc(recent, func(e recentError) bool { return e.Node == node })
		})
	}
	switch errors := all.only(kind); {
	case has(all, kind):
		f.Text = errors.describeErrors()
	case kind == ownErrors && len(f.Nodes) > 0 && !has(all, timedOutErrors):
		f.Text = "attempts fail, but callers get no errors"
	default:
		return f, false
	}
	if len(recent) > 0 {
		there := slices.IndexFunc(recent, func(e recentError) bool { return slices.Contains(f.Nodes, e.Node) })
		f.Message = recent[max(there, 0)].Message
	}
	return f, true
}

// provides reports whether a node provides the function at the given locs.
func (s *functionState) provides(node string, locs []string) bool {
	return slices.ContainsFunc(slices.Concat(s.all, s.parts), func(p *functionLoad) bool {
		return slices.Equal(p.Locs, locs) && slices.Contains(p.providers, node)
	})
}

// isUnknown reports whether no node is known to have provided the function.
func (s *functionState) isUnknown() bool {
	return s.name == "" || !slices.ContainsFunc(slices.Concat(s.all, s.parts), func(f *functionLoad) bool {
		return !f.unknown || f.Nodes > 0 || f.Lost != ""
	})
}

// unknownNames returns the errors of functions that no node provides. Several of them share one symptom.
func unknownNames(functions []*functionState, now time.Time) (list []symptom) {
	var names []string
	var entries []*functionLoad
	for _, s := range functions {
		if found := s.failures(now); len(found) > 0 {
			list, names, entries = found, append(names, functionName(s.name)), append(entries, s.all...)
		}
	}
	if all := sumOf(entries); len(names) > 1 {
		return []symptom{{
			Kind: "errors", Function: "(unknown)", rank: rankUnknown, Text: where("no node provides", names) + "; " + all.describeErrors(),
		}}
	}
	for i := range list {
		list[i].Function, list[i].rank = names[0], rankUnknown
	}
	return list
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
