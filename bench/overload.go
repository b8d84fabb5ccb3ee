package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// overloadRow is a task that the Go function, the worker and grpc-go all run.
type overloadRow struct {
	name       string
	experiment string
	load       float64
	figures    []pooledFigure // each has a line of the table
}

// overloadGroup is a list of rows that take turns on the same processes.
type overloadGroup struct {
	contenders []contender // in the order of the columns; the last is the reference
	rows       []overloadRow
}

// pooledFigure is a quantity that is read from the samples of all rounds.
type pooledFigure struct {
	name string
	of   func(series) float64
}

var (
	goodputFigure  = pooledFigure{"successful, % of capacity", func(s series) float64 { return 100 * s.median(share) }}
	recoveryFigure = pooledFigure{"until normal latency, ms", func(s series) float64 {
		return s.median(func(one sample) float64 { return micros(one.Elapsed) / 1000 })
	}}

	// One round has too few of the light caller's calls to resolve 1 %.
	lostFigure = pooledFigure{"its calls lost, %", func(s series) float64 {
		var served, lost int
		for _, one := range s {
			served += one.Calls
			lost += one.Failed
		}
		return 100 * float64(lost) / float64(served+lost)
	}}
)

var (
	directContenders = []contender{
		overloadContender("Go function", dialMpregLimited, limitedNode),
		overloadContender("worker", dialMpregLimited, emptyNode, startLimitedWorker),
		overloadContender("grpc-go", dialGRPCLimited, limitedGRPC),
	}
	relayedContenders = []contender{
		overloadContender("Go function, relayed", dialMpregLimited, limitedNode, relayNode),
		overloadContender("worker, relayed", dialMpregLimited, emptyNode, startLimitedWorker, relayNode),
		overloadContender("grpc-go, relayed", dialGRPCLimited, limitedGRPC, relayGRPC),
	}
)

var overloadGroups = []overloadGroup{
	{directContenders, []overloadRow{
		{"1 × capacity", steadyExperiment, 1, []pooledFigure{goodputFigure}},
		{"2 × capacity", steadyExperiment, 2, []pooledFigure{goodputFigure}},
		{"10 × capacity", steadyExperiment, 10, []pooledFigure{goodputFigure}},
		{"10 ×, then 0.5 ×", recoveryExperiment, 10, []pooledFigure{recoveryFigure}},
	}},
	{directContenders, []overloadRow{
		{"light caller beside 10 ×", lightExperiment, 10, []pooledFigure{lostFigure, goodputFigure}},
	}},
	{relayedContenders, []overloadRow{
		{"the same, relayed", lightExperiment, 10, []pooledFigure{lostFigure, goodputFigure}},
	}},
}

// overloadSection measures how much useful work a function with a concurrency limit does when calls have a deadline.
var overloadSection = section{
	name: "overload", rows: overloadRowNames(), contenders: slices.Concat(directContenders, relayedContenders),
	run: runOverload, stretch: linkRounds,
}

func overloadRowNames() (names []string) {
	for _, g := range overloadGroups {
		for _, row := range g.rows {
			names = append(names, row.name)
		}
	}
	return names
}

// runOverload runs all groups and contenders at once. They mostly wait for timers, and would take too long in turn.
func runOverload(ctx context.Context, s settings, rows []string) ([]table, error) {
	lines := make([][][]string, len(overloadGroups))
	err := concurrently(len(overloadGroups), func(i int) (err error) {
		g := overloadGroups[i]
		g.rows = slices.DeleteFunc(slices.Clone(g.rows), func(row overloadRow) bool { return !slices.Contains(rows, row.name) })
		lines[i], err = g.run(ctx, s)
		return err
	})
	return []table{{
		title: fmt.Sprintf("A function that waits for %v, with a concurrency limit of %d and the default queue. Calls arrive at random and have a deadline of %v:",
			serviceTime(s.span), limitedSlots, callDeadline(s.span)),
		columns: []string{"load", "figure", "Go function", "vs grpc-go", "worker", "vs grpc-go", "grpc-go"},
		rows:    slices.Concat(lines...),
	}}, err
}

// run returns the group's lines of the table.
func (g overloadGroup) run(ctx context.Context, s settings) (lines [][]string, err error) {
	if len(g.rows) == 0 {
		return nil, nil
	}
	var tasks []task
	for _, row := range g.rows {
		tasks = append(tasks, task{Operation: row.experiment, Load: row.load, Span: s.span, WarmUp: builtIn})
	}
	samples := make([][]series, len(g.contenders))
	err = concurrently(len(g.contenders), func(i int) error {
		m := match{tasks: func(settings) []task { return tasks }}
		err := m.run(ctx, s, "overload", g.contenders[i:i+1])
		if err == nil {
			samples[i] = m.results[0].series
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for i, row := range g.rows {
		label := row.name
		for _, f := range row.figures {
			function, worker, reference := f.of(samples[0][i]), f.of(samples[1][i]), f.of(samples[2][i])
			lines = append(lines, []string{
				label, f.name, number(function), ratio(function, reference), number(worker), ratio(worker, reference), number(reference),
			})
			label = ""
		}
	}
	return lines, nil
}

// concurrently calls f with 0 to n−1, and returns all errors.
func concurrently(n int, f func(i int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}
