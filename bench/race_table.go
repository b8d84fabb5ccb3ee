package main

import "strings"

// raceTables returns the ratios of the races, and the costs behind them.
func raceTables(name string, races []race) []table {
	ratios := table{
		title:   "mpreg as a multiple of the best peer of each row. Rows have 64 callers and 100 B messages unless they say otherwise:",
		columns: []string{name, "figure", "best peer", "its figure", cborSubject, jsonSubject, limit.name},
	}
	costs := table{
		title:   "The cost of a call, for client and server combined. Each cell is " + cborSubject + " / " + jsonSubject + " / best peer:",
		columns: []string{name, "CPU, µs", "allocations", "reads and writes"},
	}
	for _, r := range races {
		ratios.add(r.ratioCells(r.name, subjectRole)...)
		costs.add(r.costCells(r.name, subjectRole)...)
		if r.samples(cborSubject, otherBuildRole) != nil || r.samples(jsonSubject, otherBuildRole) != nil {
			ratios.add(r.ratioCells(otherBuildLabel, otherBuildRole)...)
			costs.add(r.costCells(otherBuildLabel, otherBuildRole)...)
		}
	}
	return []table{ratios, costs}
}

func (r race) ratioCells(label string, subjects role) []string {
	f := r.figure()
	best := r.bestPeer()
	return []string{
		label, f.name, best.name, best.samples.format(f.of),
		r.samples(cborSubject, subjects).to(best.samples, f.of),
		r.samples(jsonSubject, subjects).to(best.samples, f.of),
		r.samples(limit.name, limitRole).to(best.samples, f.of),
	}
}

func (r race) costCells(label string, subjects role) []string {
	cells := []string{label}
	for _, cost := range []func(sample) float64{cpu, allocs, syscalls} {
		cells = append(cells, strings.Join([]string{
			r.samples(cborSubject, subjects).format(cost),
			r.samples(jsonSubject, subjects).format(cost),
			r.bestPeer().samples.format(cost),
		}, " / "))
	}
	return cells
}

// format returns the median of a figure, or none if there are no samples.
func (s series) format(figure func(sample) float64) string {
	if len(s) == 0 {
		return none
	}
	return number(s.median(figure))
}
