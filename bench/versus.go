package main

import (
	"context"
	"slices"
)

// matchup is a row that runs one experiment with mpreg and with grpc-go, each on a link of its own.
type matchup struct {
	name        string
	link        link
	mpreg, grpc contender
	task        func(settings) task
	figures     []figure // each has a line of the table
}

// against returns m with another reference.
func (m matchup) against(reference contender) matchup {
	m.grpc = reference
	return m
}

// with returns m with a changed task.
func (m matchup) with(change func(*task)) matchup {
	usual := m.task
	m.task = func(s settings) task {
		t := usual(s)
		change(&t)
		return t
	}
	return m
}

// figure is a quantity that is read from a sample.
type figure struct {
	name string
	of   func(sample) float64
}

// versus returns a section with one table of matchups.
func versus(name, title string, matchups []matchup) section {
	s := section{name: name}
	for _, m := range matchups {
		s.rows = append(s.rows, m.name)
		s.contenders = withContenders(s.contenders, m.mpreg, m.grpc)
		if m.link != (link{}) {
			s.requires = canEmulate
		}
	}
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		t := table{title: title, columns: []string{name, "figure", "mpreg", matchups[0].grpc.name, "ratio"}}
		for _, m := range matchups {
			if !slices.Contains(rows, m.name) {
				continue
			}
			subject, reference, err := m.run(ctx, set, name)
			if err != nil {
				return nil, err
			}
			label := m.name
			for _, f := range m.figures {
				t.add(label, f.name, number(subject.median(f.of)), number(reference.median(f.of)), subject.to(reference, f.of))
				label = ""
			}
		}
		return []table{t}, nil
	}
	return s
}

// withContenders appends the contenders that the list does not have yet.
func withContenders(list []contender, more ...contender) []contender {
	for _, c := range more {
		if !slices.ContainsFunc(list, func(other contender) bool { return other.name == c.name }) {
			list = append(list, c)
		}
	}
	return list
}

func (m matchup) run(ctx context.Context, set settings, section string) (subject, reference series, err error) {
	m.mpreg.link = m.link
	m.grpc.link = m.link
	t := m.task(set)
	discarded := 0
	if t.WarmUp == firstRound {
		discarded = 1
	}
	set.rounds += discarded
	results, err := runContenders(ctx, set, section, []contender{m.mpreg, m.grpc}, []task{t})
	if err != nil {
		return nil, nil, err
	}
	return results[0].series[0][discarded:], results[1].series[0][discarded:], nil
}
