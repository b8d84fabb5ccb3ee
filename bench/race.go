package main

import "strings"

// finalistScore is the share of the best peer's score with which a peer stays in a race.
const finalistScore = 0.8

var cpuFigure = figure{"CPU, µs", cpu}

// race returns a match in which mpreg and its peers echo under a load, which has no operation, size or span.
func race(name string, load task, contenders ...contender) match {
	m := match{name: name, contenders: contenders, figures: []figure{{"calls/s", rate}}, isFinalist: staysInRace}
	if load.Rate > 0 {
		m.figures = []figure{cpuFigure}
	}
	m.tasks = func(s settings) []task {
		t := load
		t.Operation = echoOperation
		t.Size = s.echo
		t.Uncancelable = true
		t.Span = s.span
		if t.Connections > 1 {
			t.Span *= 2 // a call takes tens of milliseconds
		}
		return []task{t}
	}
	return m
}

func isPeer(r *result) bool {
	return !isMpreg(r.name) && r.name != otherBuildLabel && r.name != limit.name
}

func staysInRace(m match, r *result) bool {
	if isPeer(r) {
		return m.score(r) >= finalistScore*m.score(m.bestPeer())
	}
	return r.name != limit.name || len(m.results) == 1
}

// score is higher for a better contender.
func (m match) score(r *result) float64 {
	f := m.figures[0]
	if f.name == cpuFigure.name {
		return 1 / r.series[0].median(f.of)
	}
	return r.series[0].median(f.of)
}

// bestPeer returns the best of the peers that took part in the most rounds, or a result without samples.
func (m match) bestPeer() *result {
	best := &result{name: none, series: make([]series, 1)}
	for _, r := range m.results {
		rounds, most := len(r.series[0]), len(best.series[0])
		if isPeer(r) && (rounds > most || rounds == most && m.score(r) > m.score(best)) {
			best = r
		}
	}
	return best
}

// raceTables returns the ratios of the races, and the costs behind them.
func raceTables(_ settings, finished []match) []table {
	ratios := table{
		title:   "mpreg as a multiple of the best peer of each row. Rows have 64 callers and 100 B messages unless they say otherwise:",
		columns: []string{"peers", "figure", "best peer", "its figure", cborSubject, jsonSubject, limit.name},
	}
	costs := table{
		title:   "The cost of a call, for client and server combined. Each cell is " + cborSubject + " / " + jsonSubject + " / best peer:",
		columns: []string{"peers", "CPU, µs", "allocations", "reads and writes"},
	}
	for _, m := range inEachBuild(finished) {
		ratios.add(ratioCells(m)...)
		costs.add(costCells(m)...)
	}
	return []table{ratios, costs}
}

func ratioCells(m match) []string {
	f := m.figures[0]
	best := m.bestPeer()
	cells := []string{m.name, f.name, best.name, best.series[0].format(f.of)}
	for _, name := range []string{cborSubject, jsonSubject, limit.name} {
		cells = append(cells, seriesOf(m.results, name, 0).to(best.series[0], f.of))
	}
	return cells
}

func costCells(m match) []string {
	cells := []string{m.name}
	for _, cost := range []func(sample) float64{cpu, allocs, syscalls} {
		cells = append(cells, strings.Join([]string{
			seriesOf(m.results, cborSubject, 0).format(cost),
			seriesOf(m.results, jsonSubject, 0).format(cost),
			m.bestPeer().series[0].format(cost),
		}, " / "))
	}
	return cells
}
