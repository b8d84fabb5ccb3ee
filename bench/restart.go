package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/bench/transit"
)

const restartRow = "rolling restart"

// withRollingRestart adds the rolling restart to the application's section, in a table of its own.
func withRollingRestart(s section) section {
	runMatches := s.run
	s.rows = append(s.rows, restartRow)
	s.run = func(ctx context.Context, set settings, rows []string) ([]table, error) {
		tables, err := runMatches(ctx, set, rows)
		if err != nil || !slices.Contains(rows, restartRow) {
			return tables, err
		}
		r := rollingRestart{rounds: set.rounds, callers: manyCallers, pause: set.span}
		j, err := r.run(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s/%s: %w", s.name, restartRow, err)
		}
		tables = slices.DeleteFunc(tables, func(t table) bool { return len(t.rows) == 0 })
		return append(tables, r.table(j)), nil
	}
	return s
}

// rollingRestart replaces the processes of the application's services on mpreg, under load.
type rollingRestart struct {
	rounds  int // each replaces every service once
	callers int
	pause   time.Duration // before each replacement
}

// run returns how the requests ended. Lost requests are not an error.
func (r rollingRestart) run(ctx context.Context) (j *journal, err error) {
	var open closers
	defer open.closeInto(&err)
	app, err := startApplication(ctx)
	if err != nil {
		return nil, err
	}
	open = append(open, app)
	c, err := transit.NewClient(ctx, app.frontEnd().address, r.callers)
	if err != nil {
		return nil, err
	}
	open = append(open, c)

	var replaceErr error
	replaced := make(chan struct{})
	go func() {
		defer close(replaced)
		replaceErr = r.replaceAll(ctx, app)
	}()
	j, _ = crowd(ctx, slices.Repeat([]operation{c.Get}, r.callers), replaced)
	<-replaced
	j.call(ctx, c.Get) // only the new processes can serve this one
	return j, replaceErr
}

func (r rollingRestart) replaceAll(ctx context.Context, app *application) error {
	for range r.rounds {
		for i := range transit.Services {
			<-after(r.pause)
			if err := app.replace(ctx, i); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r rollingRestart) table(j *journal) table {
	t := table{
		title:   fmt.Sprintf("The application on mpreg, with %d callers, while one service's process after another is replaced:", r.callers),
		columns: []string{applicationName, "processes replaced", "requests", "lost", "p99, µs", "max, µs"},
	}
	s := j.sample(0)
	lost := s.Failed + s.Refused
	t.add(restartRow, strconv.Itoa(r.rounds*len(transit.Services)), number(float64(s.Calls+lost)), strconv.Itoa(lost), number(p99(s)), number(worst(s)))
	if j.why != nil {
		t.note = fmt.Sprintf("The first lost request failed with `%v`.", j.why)
	}
	return t
}

// application is mpregTransit with processes that can be replaced.
type application struct {
	// seed is every node's only peer, and has no functions. Nodes keep dialing their configured
	// peers, so a replaced process must not be one: another program may get its port.
	seed *node

	processes []*process // in the order of the contender's servers
}

func startApplication(ctx context.Context) (*application, error) {
	seed, err := joinCluster(ctx, nil)
	if err != nil {
		return nil, err
	}
	app := &application{seed: seed}
	for i := range mpregTransit.servers {
		p, err := app.start(ctx, i)
		if err != nil {
			return nil, closedBecause(err, app)
		}
		app.processes = append(app.processes, p)
	}
	return app, nil
}

func (a *application) frontEnd() *process { return a.processes[len(transit.Services)] }

// start returns a new process for a server, once it is ready.
func (a *application) start(ctx context.Context, server int) (*process, error) {
	p := part{Section: applicationName, Contender: pages(manyCallers).row(mpregTransit), Server: server, Addresses: []string{a.seed.URL()}}
	return startProcess(ctx, localhost, p)
}

// replace starts a service's new process, and then stops the old one gracefully.
func (a *application) replace(ctx context.Context, service int) error {
	successor, err := a.start(ctx, service)
	if err != nil {
		return err
	}
	old := a.processes[service]
	a.processes[service] = successor
	return old.Close()
}

// Close stops the front end first, and the seed last.
func (a *application) Close() error {
	all := closers{a.seed}
	for _, p := range a.processes {
		all = append(all, p)
	}
	return all.Close()
}
