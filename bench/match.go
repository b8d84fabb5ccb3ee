package main

import (
	"context"
	"slices"
	"strings"
)

// A match has contenders run the same tasks in interleaved rounds, each in new processes.
type match struct {
	name       string // empty if it is the only one of its section
	link       link
	contenders []contender
	tasks      func(settings) []task
	figures    []figure // by which the contenders are compared

	// isFinalist, if not nil, decides after one of heatShare rounds who takes part in the others.
	isFinalist func(match, *result) bool

	results []*result // set by run
}

const heatShare = 5

// figure is a quantity that is read from a sample.
type figure struct {
	name string
	of   func(sample) float64
}

// result holds the measurements of a contender.
type result struct {
	name   string
	series []series // one for each task
}

// otherBuildLabel names the result that follows a contender's, and has its figures in another build.
const otherBuildLabel = "  the other build"

// matchSection returns a section whose rows are named "match: contender", so that -run can select either. tables gets
// the matches that have run.
func matchSection(name string, matches []match, tables func(settings, []match) []table) section {
	s := section{name: name}
	for _, m := range matches {
		for _, c := range m.contenders {
			s.rows = append(s.rows, m.row(c))
			s.contenders = append(s.contenders, c.named(m.row(c)))
		}
		if m.link != (link{}) {
			s.requires = canEmulate
		}
	}
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		var finished []match
		for _, m := range matches {
			selected := m.among(rows, set.otherBuild)
			if len(selected) == 0 {
				continue
			}
			if err := m.run(ctx, set, name, selected); err != nil {
				return nil, err
			}
			finished = append(finished, m)
		}
		return tables(set, finished), nil
	}
	return s
}

// contenderSection returns a section with one match, whose tables have a line for each contender.
func contenderSection(name string, list []contender, tasks func(settings) []task, tables func(settings, []*result) []table) section {
	return matchSection(name, []match{{contenders: list, tasks: tasks}}, func(s settings, finished []match) []table {
		return tables(s, finished[0].results)
	})
}

func (m match) row(c contender) string {
	if m.name == "" {
		return c.name
	}
	return m.name + ": " + c.name
}

// among returns the contenders of the given rows. If there is another build, each of mpreg's is followed by its
// counterpart there.
func (m match) among(rows []string, otherBuild string) (selected []contender) {
	for _, c := range m.contenders {
		if !slices.Contains(rows, m.row(c)) {
			continue
		}
		selected = append(selected, c)
		if otherBuild != "" && isMpreg(c.name) {
			c.program = otherBuild
			selected = append(selected, c)
		}
	}
	return selected
}

func isMpreg(contender string) bool { return strings.HasPrefix(contender, "mpreg") }

// run starts the processes of some of the contenders, measures them, and stops the processes.
func (m *match) run(ctx context.Context, set settings, section string, selected []contender) (err error) {
	var open closers
	defer open.closeInto(&err)
	tasks := m.tasks(set)
	if tasks[0].Profile {
		set.profiles = "" // a process can record only one profile at a time
	}
	runs := map[*result]*contenderRun{}
	for _, c := range selected {
		r := &result{name: c.name, series: make([]series, len(tasks))}
		if c.program != "" {
			r.name = otherBuildLabel
		}
		if runs[r], err = c.named(m.row(c)).open(ctx, section, m.link, set.profiles); err != nil {
			return err
		}
		open = append(open, runs[r])
		m.results = append(m.results, r)
	}
	probes := func(of []*result) (all []probe) {
		for i, t := range tasks { // measurements that are compared run close together
			for _, r := range of {
				all = append(all, runs[r].probe(&r.series[i], t))
			}
		}
		return all
	}
	return m.runRounds(ctx, set.rounds, tasks[0].WarmUp, probes)
}

func (m *match) runRounds(ctx context.Context, rounds int, warm warmUp, probes func([]*result) []probe) error {
	if warm == firstRound {
		if err := interleave(ctx, 1, probes(m.results)); err != nil {
			return err
		}
		for _, r := range m.results {
			clear(r.series)
		}
	}
	if m.isFinalist == nil {
		return interleave(ctx, rounds, probes(m.results))
	}
	heats := (rounds + heatShare - 1) / heatShare
	if err := interleave(ctx, heats, probes(m.results)); err != nil {
		return err
	}
	finalists := slices.DeleteFunc(slices.Clone(m.results), func(r *result) bool { return !m.isFinalist(*m, r) })
	return interleave(ctx, rounds-heats, probes(finalists))
}

// inEachBuild follows each match in which another build took part by a copy that has that build's results for mpreg.
func inEachBuild(finished []match) (all []match) {
	for _, m := range finished {
		all = append(all, m)
		var results []*result
		for _, r := range m.results {
			if r.name == otherBuildLabel {
				own := len(results) - 1
				results[own] = &result{name: results[own].name, series: r.series}
			} else {
				results = append(results, r)
			}
		}
		if len(results) < len(m.results) {
			m.name = otherBuildLabel
			m.results = results
			all = append(all, m)
		}
	}
	return all
}

// seriesOf returns the named contender's samples for a task, or nil if it was not measured.
func seriesOf(results []*result, name string, task int) series {
	for _, r := range results {
		if r.name == name {
			return r.series[task]
		}
	}
	return nil
}
