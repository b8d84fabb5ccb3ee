package main

import (
	"context"
	"slices"
)

// race is a row in which mpreg and its peers do the same work under the same load.
type race struct {
	name     string
	load     task // without an operation, a size or a span
	entrants []entrant
}

// entrant is a contender in a race.
type entrant struct {
	name      string // within the race
	role      role
	contender contender
	samples   series // one for each round in which it took part, from the first
}

type role int

const (
	subjectRole    role = iota
	otherBuildRole      // a subject in the program of the -with flag
	peerRole
	limitRole // shown, but never the best peer
)

// All entrants take part in one of heatShare rounds. The remaining time goes to the subjects, and to the peers
// that have at least finalistScore of the best peer's score.
const (
	heatShare     = 5
	finalistScore = 0.8
)

// raceSection returns a section whose rows are named "race: entrant", so that -run can select either.
func raceSection(name string, races []race) section {
	s := section{name: name}
	for _, r := range races {
		for i := range r.entrants {
			e := &r.entrants[i]
			e.contender.name = r.name + ": " + e.name
			s.rows = append(s.rows, e.contender.name)
			s.contenders = append(s.contenders, e.contender)
		}
	}
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		var finished []race
		for _, r := range races {
			r = r.among(rows, set.otherBuild)
			if len(r.entrants) == 0 {
				continue
			}
			if err := r.run(ctx, set, name); err != nil {
				return nil, err
			}
			finished = append(finished, r)
		}
		return raceTables(name, finished), nil
	}
	return s
}

// among returns a copy of the race with the selected entrants, and with their counterparts in another build.
func (r race) among(rows []string, otherBuild string) race {
	all := r.entrants
	r.entrants = nil
	for _, e := range all {
		if !slices.Contains(rows, e.contender.name) {
			continue
		}
		r.entrants = append(r.entrants, e)
		if e.role == subjectRole && otherBuild != "" {
			e.role = otherBuildRole
			e.contender.program = otherBuild
			r.entrants = append(r.entrants, e)
		}
	}
	return r
}

// run records the samples of the entrants. Each gets new processes.
func (r race) run(ctx context.Context, set settings, section string) (err error) {
	var open closers
	defer open.closeInto(&err)
	var probes []probe
	for i := range r.entrants {
		e := &r.entrants[i]
		m, err := e.contender.open(ctx, section, set.profiles)
		if err != nil {
			return err
		}
		open = append(open, m)
		probes = append(probes, m.probe(&e.samples, r.task(set)))
	}
	heats := (set.rounds + heatShare - 1) / heatShare
	if err := interleave(ctx, heats, probes); err != nil {
		return err
	}
	var finals []probe
	for i, e := range r.entrants {
		if r.isFinalist(e) {
			finals = append(finals, probes[i])
		}
	}
	return interleave(ctx, set.rounds-heats, finals)
}

func (r race) task(set settings) task {
	t := r.load
	t.Operation = echoOperation
	t.Size = set.echo
	t.Uncancelable = true
	t.Span = set.span
	if t.Connections > 1 {
		t.Span *= 2 // a call takes tens of milliseconds
	}
	return t
}

func (r race) isFinalist(e entrant) bool {
	switch e.role {
	case peerRole:
		return r.score(e) >= finalistScore*r.score(r.bestPeer())
	case limitRole:
		return len(r.entrants) == 1
	default:
		return true
	}
}

// figure returns what the entrants are compared by.
func (r race) figure() figure {
	if r.load.Rate > 0 {
		return figure{"CPU, µs", cpu}
	}
	return figure{"calls/s", rate}
}

// score is higher for a better entrant.
func (r race) score(e entrant) float64 {
	if r.load.Rate > 0 {
		return 1 / e.samples.median(cpu)
	}
	return e.samples.median(rate)
}

// bestPeer returns the best of the peers that took part in the most rounds, or an entrant without samples.
func (r race) bestPeer() entrant {
	best := entrant{name: none}
	for _, e := range r.entrants {
		if e.role != peerRole || len(e.samples) < len(best.samples) {
			continue
		}
		if len(e.samples) > len(best.samples) || r.score(e) > r.score(best) {
			best = e
		}
	}
	return best
}

// samples returns those of an entrant, or nil if it was not selected.
func (r race) samples(name string, as role) series {
	for _, e := range r.entrants {
		if e.name == name && e.role == as {
			return e.samples
		}
	}
	return nil
}
