package main

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/diagnosis"
)

// sort sorts nodes, functions and shards as --sort says. Nodes that need a look stay first.
func (o *overview) sort(by string) {
	figure := func(t *traffic) float64 {
		switch by {
		case "calls":
			return t.Calls
		case "errors":
			return t.Failed
		case "time":
			return t.P99
		}
		return 0
	}
	slices.SortFunc(o.Nodes, func(a, b nodeLoad) int {
		return cmp.Or(b.urgency()-a.urgency(), cmp.Compare(figure(&b.traffic), figure(&a.traffic)), strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	order := func(a, b *functionLoad) int {
		return cmp.Or(cmp.Compare(figure(&b.traffic), figure(&a.traffic)), strings.Compare(a.Name, b.Name), slices.Compare(a.Locs, b.Locs))
	}
	slices.SortFunc(o.Functions, order)
	o.parts = nil
	for _, f := range o.Functions {
		slices.SortFunc(f.Shards, order)
		o.parts = append(o.parts, f.parts()...)
	}
	slices.SortFunc(o.parts, order)
}

func (n *nodeLoad) urgency() int {
	if n.Error != "" {
		return slices.Index(byUrgency, "suspect")
	}
	return slices.Index(byUrgency, n.State)
}

var (
	byUrgency   = []string{"left", "alive", "suspect", "dead"}
	alive       = slices.Index(byUrgency, "alive")
	stateStyles = map[string]style{"left": faint, "alive": green, "suspect": yellow, "dead": red}
)

// picture returns a summary, the problems, the nodes, and the functions or else the errors and shards of one.
func (o *overview) picture(columns, rows int) []row {
	states := make(map[string]int)
	for i := range o.Nodes {
		states[o.Nodes[i].State]++
	}
	about := cmp.Or(o.Function, (&status{Members: states}).members())
	picture := []row{{bold.of(cmp.Or(o.Cluster, "mpreg")), plain.of(fmt.Sprintf(" · %s · %s calls/s, %s errors/s · %s",
		about, amount(o.Calls), amount(o.Failed), o.Time.Format(time.TimeOnly)))}}
	sections := [][]row{o.problemRows(columns), o.nodeRows(columns), o.functionRows(columns)}
	if o.Function != "" {
		sections = [][]row{sections[0], o.errorRows(), sections[1], o.shardRows(columns)}
	}
	sections = slices.DeleteFunc(sections, func(s []row) bool { return len(s) == 0 })
	heights := shareRows(sections, rows-1-len(sections), len(o.Problems) > 0)
	for i, section := range sections {
		picture = append(append(picture, nil), shortened(section, heights[i])...)
	}
	return picture
}

// shareRows divides rows equally among sections that may not all fit. If the first is urgent, the others get only
// a minimum until it is complete.
func shareRows(sections [][]row, left int, urgent bool) []int {
	const minimum = 3 // a heading, a row, and the number of the rest
	heights := make([]int, len(sections))
	grow := func(sections [][]row, limit int) {
		for grown := true; grown; {
			grown = false
			for i := range sections {
				if left > 0 && heights[i] < min(len(sections[i]), limit) {
					heights[i], left, grown = heights[i]+1, left-1, true
				}
			}
		}
	}
	if urgent {
		grow(sections, minimum)
		grow(sections[:1], unbounded)
	}
	grow(sections, unbounded)
	return heights
}

func (o *overview) problemRows(columns int) []row {
	var rows []row
	for i := range o.Problems {
		rows = append(rows, o.Problems[i].rows(columns)...)
	}
	if len(rows) > 0 && o.Withheld != "" && o.Function == "" {
		rows = append(rows, o.withheldRow())
	}
	return rows
}

func (o *overview) withheldRow() row {
	return row{faint.of("error messages are missing: " + o.Withheld)}
}

// where lists the first few of some locs or nodes after a preposition, or returns "" if there are none.
func where(preposition string, names []string) string {
	const maxNames = 3
	switch {
	case len(names) == 0:
		return ""
	case len(names) > maxNames:
		return fmt.Sprintf("%s %s and %d more", preposition, strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return preposition + " " + strings.Join(names, ", ")
}

// nodeRows returns the nodes. For one function, those that a problem names come first.
func (o *overview) nodeRows(columns int) []row {
	rows := []row{titles("NODE", "STATE", "REQUESTS", "CONNS", "CALLS/S", "ERRORS/S", "P50", "P99", "CPU", "MEMORY")}
	if o.Function != "" {
		rows[0][2], rows[0][3] = faint.of("RUNNING"), faint.of("OLDEST")
	}
	var rest []row
	for i := range o.Nodes {
		n := &o.Nodes[i]
		load, process := row{plain.of(strconv.FormatInt(n.InFlight, 10)), plain.of(strconv.Itoa(n.Links))}, titles("-", "-")
		if o.Function != "" {
			load = n.backlog()
		}
		if n.Memory > 0 {
			process = row{plain.of(fmt.Sprintf("%.0f%%", 100*n.CPU)), plain.of(byteSize(n.Memory))}
		}
		figures := slices.Concat(load, n.figures(), process)
		if n.State != "alive" || n.Error != "" {
			figures = slices.Repeat(row{faint.of("-")}, len(figures))
		}
		r := append(row{bold.of(n.Name), stateStyles[n.State].of(n.State)}, figures...)
		if o.Function != "" && !slices.ContainsFunc(o.Problems, func(p symptom) bool { return slices.Contains(p.Nodes, n.Name) }) {
			rest = append(rest, r)
		} else {
			rows = append(rows, r)
		}
	}
	return grid("llrrrrrrrr", append(rows, rest...), columns)
}

func (o *overview) functionRows(columns int) []row {
	rows := []row{titles("FUNCTION", "LOCS", "NODES", "CALLS/S", "ERRORS/S", "P50", "P99", "RUNNING", "OLDEST")}
	for _, f := range o.Functions {
		nodes := plain.of(strconv.Itoa(f.Nodes))
		if f.Nodes == 0 {
			nodes.style = red
		}
		rows = append(rows, slices.Concat(row{bold.of(diagnosis.FunctionLabel(f.Name)), plain.of(listed(f.Locs, columns)), nodes}, f.figures(), f.backlog()))
	}
	return grid("llrrrrrrr", rows, columns)
}

// listed returns locs or names for a table. Of a long list it keeps the first, so that a registration with many
// shards does not widen the table.
func listed(names []string, columns int) string {
	const few, maxWidth = 3, 60
	if len(names) <= few {
		return cell(names).text(unbounded)
	}
	return cell(names).text(min(columns/6, maxWidth))
}

// shardRows returns the shards of one function. Those that a problem names come first.
func (o *overview) shardRows(columns int) []row {
	named := make(map[string]bool)
	for i := range o.Problems {
		for _, loc := range o.Problems[i].Locs {
			named[loc] = true
		}
	}
	first := []row{titles("LOCS", "NODES", "CALLS/S", "ERRORS/S", "P50", "P99", "RUNNING", "OLDEST")}
	var rest []row
	for _, f := range o.parts {
		var names []string
		for _, m := range f.providers {
			names = append(names, m.Name)
		}
		nodes := plain.of(listed(names, columns))
		if f.Lost != "" {
			nodes = red.of("no provider")
		}
		r := slices.Concat(row{bold.of(listed(f.Locs, columns)), nodes}, f.figures(), f.backlog())
		if named[strings.Join(f.Locs, "+")] {
			first = append(first, r)
		} else {
			rest = append(rest, r)
		}
	}
	return grid("llrrrrrr", append(first, rest...), columns)
}

// errorRows returns the recent errors of one function, with each message on a line of its own.
func (o *overview) errorRows() (rows []row) {
	if o.Withheld != "" {
		rows = append(rows, o.withheldRow())
	}
	for _, e := range o.Recent {
		layout := time.TimeOnly
		if o.Time.Sub(e.Time) > 12*time.Hour {
			layout = time.DateTime
		}
		r := row{faint.of(e.Time.In(o.Time.Location()).Format(layout) + " "), red.of(e.Name), plain.of(where(" at", e.Locs) + " on " + e.Node)}
		if e.Count > 1 {
			r = append(r, plain.of(fmt.Sprintf(" ×%d", e.Count)))
		}
		if e.TraceID != "" {
			r = append(r, faint.of(" trace "+e.TraceID))
		}
		rows = append(rows, r, row{plain.of("  " + e.Message)})
	}
	return rows
}

// shortened returns at most n rows of a table. The last one then says how many are missing.
func shortened(rows []row, n int) []row {
	if n = max(n, 2); len(rows) <= n {
		return rows
	}
	return append(rows[:n-1], row{faint.of(fmt.Sprintf("and %d more", len(rows)-n+1))})
}
