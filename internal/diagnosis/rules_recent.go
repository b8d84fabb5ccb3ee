package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// earlierErrors lists the latest error of a function that has no problem, for someone who looks into a single failed call.
func (f *function) earlierErrors(s *Sample) *Problem {
	latest := slices.IndexFunc(f.errors, func(e *RecentError) bool {
		notRun := f.total.notRunEver > 0 && (e.isRejection() || e.isUnroutable())
		mostlyFails := len(f.total.baseline()) == 0 && e.outcome() == observe.Error
		return e.outcome() == observe.Fault || notRun || mostlyFails
	})
	if latest < 0 || !s.isRecent(f.errors[latest]) {
		return nil
	}
	e := f.errors[latest]
	p := recent(s, e, functionKey(f.name), FunctionLabel(f.name)+" had errors")
	p.Function = f.name
	if len(e.Locs) > 0 {
		p.Shards = [][]string{e.Locs}
	}
	var nodes []*Node // the node of an unroutable call may only have looked for a provider
	for _, registration := range f.providers {
		if registration.node.Member.Name == e.Node && (!e.isUnroutable() || slices.Equal(registration.Locs, e.Locs)) {
			nodes = append(nodes, registration.node)
		}
	}
	p.on(nodes...)
	p.Detail += after("at", e.Locs) + after("on", p.Nodes) + "."
	return p
}

// isRecent reports whether an error is worth listing by itself. It is not until a node has reported its activity
// twice, because that may show that the error belongs to a current problem.
func (s *Sample) isRecent(e *RecentError) bool {
	return s.Time.Sub(e.Time) < RecentFor && s.measured()
}

func (s *Sample) measured() bool {
	for i := range s.Nodes {
		if s.Nodes[i].Seconds > 0 {
			return true
		}
	}
	return false
}

// recent returns a problem for an error, with the key that it has while the error is frequent. The caller ends its detail.
func recent(s *Sample, e *RecentError, key, title string) *Problem {
	return &Problem{
		Key: key, Kind: Recent, Title: title, Detail: "The latest was " + age(s.Time.Sub(e.Time)) + " ago",
		Message: e.Message, Quotes: true, latest: e.Time,
	}
}

// unknownProblems returns one problem for all calls to unknown functions, so that they cannot crowd out the others.
// Such a function can also have errors from a provider that is long gone.
func unknownProblems(s *Sample, functions []*function) []*Problem {
	var problems []*Problem
	var called []*function
	var latest *RecentError
	var calls int64
	for _, f := range functions {
		if f.total.Errors > 0 {
			called = append(called, f)
			calls += f.total.counts.Errors
		}
		if len(f.errors) == 0 {
			continue
		}
		if e := f.errors[0]; !e.isUnroutable() && !e.isRejection() {
			problems = append(problems, f.earlierErrors(s))
		} else if latest == nil || e.Time.After(latest.Time) {
			latest = e
		}
	}
	switch {
	case calls >= health.MinCalls:
		problems = append(problems, unknownCalls(called, latest))
	case latest != nil && s.isRecent(latest):
		p := recent(s, latest, string(Unknown), unknownTitle)
		p.Detail += "."
		problems = append(problems, p)
	}
	return problems
}

const unknownTitle = "Calls to unknown functions"

// unknownCalls reports the current calls to unknown functions. latest may be nil.
func unknownCalls(called []*function, latest *RecentError) *Problem {
	var errors float64
	var names []string
	for _, f := range called {
		errors += f.total.Errors
		if f.name != "" {
			names = append(names, f.name)
		}
	}
	p := &Problem{Key: string(Unknown), Kind: Unknown, Title: unknownTitle, Quotes: true}
	missing := cmp.Or(health.Abbreviate(names), "their names")
	if f := called[0]; len(called) == 1 && f.name != "" {
		p.Function, p.Title, missing = f.name, f.name+" is unknown", "this name"
		if latest = nil; len(f.errors) > 0 {
			latest = f.errors[0]
		}
	}
	p.Detail = fmt.Sprintf("%s calls/s fail. No node has registered %s.", rate(errors), missing)
	if latest != nil {
		p.Message = latest.Message
	}
	return p
}
