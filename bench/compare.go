package main

import (
	"io"
	"strconv"
)

const scenarioOperation = "scenario"

// scenario returns a pair whose sides do the same work with one operation each; see scenarioClient. The workload defines
// the unit of size. The last task has one caller, for the latency.
func scenario(name string, size, callers int, subject, reference contender) match {
	sides := []contender{subject.named("mpreg"), reference.named("reference")}
	return match{name: name, contenders: sides, tasks: func(s settings) []task {
		tasks := []task{{Operation: scenarioOperation, Size: size, Callers: callers, Span: s.span, Uncancelable: true}}
		if callers > 1 {
			tasks = append(tasks, task{Operation: scenarioOperation, Size: size, Callers: 1, Span: s.span / 3, Uncancelable: true})
		}
		return tasks
	}}
}

// scenarioClient returns the client of one side of a scenario.
func scenarioClient(connection io.Closer, of sized) client {
	return client{Closer: connection, operations: map[string]sized{scenarioOperation: of}}
}

// compare returns a section with one table, which has a line for each scenario.
func compare(name, title string, scenarios []match) section {
	return matchSection(name, scenarios, func(s settings, finished []match) []table {
		t := table{title: title, columns: []string{
			name, "callers", "operations/s", "ratio", "CPU, µs", "ratio", "1 caller: p50, µs", "ratio", "allocations",
		}}
		for _, m := range inEachBuild(finished) {
			t.add(scenarioCells(m, m.tasks(s))...)
		}
		return []table{t}
	})
}

func scenarioCells(m match, tasks []task) []string {
	cells := func(task int, of func(sample) float64) (both, ratio string) {
		subject, reference := m.sides(task)
		return subject.format(of) + " / " + reference.format(of), subject.to(reference, of)
	}
	rates, rateRatio := cells(0, rate)
	times, timeRatio := cells(0, cpu)
	latencies, latencyRatio := cells(len(tasks)-1, p50)
	allocations, _ := cells(0, allocs)
	return []string{m.name, strconv.Itoa(tasks[0].Callers), rates, rateRatio, times, timeRatio, latencies, latencyRatio, allocations}
}
