package main

import (
	"context"
	"io"
	"slices"
	"strconv"
)

// scenario is a table row that compares mpreg with a reference that does the same work.
// Each side has one operation; see scenarioClient.
type scenario struct {
	name               string
	size               int // passed to the operations; the workload defines its unit
	callers            int // for everything but latency, which is measured with one caller
	subject, reference contender
}

const scenarioOperation = "scenario"

// scenarioClient returns the client of one side of a scenario.
func scenarioClient(connection io.Closer, of sized) client {
	return client{Closer: connection, operations: map[string]sized{scenarioOperation: of}}
}

// compare returns a section with one table, and a row for each scenario.
func compare(name, title string, scenarios []scenario) section {
	s := section{name: name}
	for i := range scenarios {
		row := &scenarios[i]
		row.subject.name, row.reference.name = row.name, row.name+", reference"
		s.rows, s.contenders = append(s.rows, row.name), append(s.contenders, row.subject, row.reference)
	}
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		t := table{title: title, columns: []string{
			name, "callers", "operations/s", "ratio", "CPU, µs", "ratio", "1 caller: p50, µs", "ratio", "allocations",
		}}
		for _, row := range scenarios {
			if !slices.Contains(rows, row.name) {
				continue
			}
			results, err := runContenders(ctx, set, name, []contender{row.subject, row.reference}, row.tasks(set))
			if err != nil {
				return nil, err
			}
			t.add(row.cells(results[0].series, results[1].series)...)
		}
		return []table{t}, nil
	}
	return s
}

// tasks returns the task under load first, and the task with one caller last. They may be the same.
func (s scenario) tasks(set settings) []task {
	tasks := []task{{Operation: scenarioOperation, Size: s.size, Callers: s.callers, Span: set.span, Uncancelable: true}}
	if s.callers > 1 {
		tasks = append(tasks, task{Operation: scenarioOperation, Size: s.size, Callers: 1, Span: set.span / 3, Uncancelable: true})
	}
	return tasks
}

// cells returns the scenario's row, given each side's series in the order of tasks.
func (s scenario) cells(subject, reference []series) []string {
	pair := func(task int, figure func(sample) float64) string {
		return number(subject[task].median(figure)) + " / " + number(reference[task].median(figure))
	}
	alone := len(subject) - 1
	return []string{
		s.name, strconv.Itoa(s.callers),
		pair(0, rate), subject[0].to(reference[0], rate),
		pair(0, cpu), subject[0].to(reference[0], cpu),
		pair(alone, p50), subject[alone].to(reference[alone], p50),
		pair(0, allocs),
	}
}
