package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis"
)

// Sort sorts nodes, functions and shards as --sort says. Nodes that need a look stay first.
func (o *Overview) Sort(by string) {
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
	stateStyles = map[string]screen.Style{"left": screen.Faint, "alive": screen.Green, "suspect": screen.Yellow, "dead": screen.Red}
)

// Picture returns a summary, the problems, the nodes, and the functions or else the errors and shards of one.
func (o *Overview) Picture(columns, rows int) []screen.Row {
	states := make(map[string]int)
	for i := range o.Nodes {
		states[o.Nodes[i].State]++
	}
	about := cmp.Or(o.Function, screen.MemberCounts(states))
	picture := []screen.Row{{screen.Bold.Of(cmp.Or(o.Cluster, "mpreg")), screen.Plain.Of(fmt.Sprintf(" · %s · %s calls/s, %s errors/s · %s",
		about, screen.Amount(o.Calls), screen.Amount(o.Failed), o.Time.Format(time.TimeOnly)))}}
	sections := [][]screen.Row{o.problemRows(columns, wholeEffects), o.nodeRows(columns), o.functionRows(columns)}
	if o.Function != "" {
		sections = [][]screen.Row{sections[0], o.errorRows(), sections[1], o.shardRows(columns)}
	}
	sections = slices.DeleteFunc(sections, func(s []screen.Row) bool { return len(s) == 0 })
	heights := shareRows(sections, rows-1-len(sections), len(o.Problems) > 0)
	for _, form := range []effectsForm{effectTitles, effectCount} { // effects must not push another problem off the screen
		if len(o.Problems) > 0 && len(sections[0]) > heights[0] {
			sections[0] = o.problemRows(columns, form)
			heights = shareRows(sections, rows-1-len(sections), true)
		}
	}
	for i, section := range sections {
		picture = append(append(picture, nil), shortened(section, heights[i])...)
	}
	return picture
}

// shareRows divides rows equally among sections that may not all fit. If the first is urgent, the others get only
// a minimum until it is complete.
func shareRows(sections [][]screen.Row, left int, urgent bool) []int {
	const minimum = 3 // a heading, a row, and the number of the rest
	heights := make([]int, len(sections))
	grow := func(sections [][]screen.Row, limit int) {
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
		grow(sections[:1], screen.Unbounded)
	}
	grow(sections, screen.Unbounded)
	return heights
}

// An effectsForm says how much a picture shows of the effects of a problem.
type effectsForm int

const (
	wholeEffects effectsForm = iota
	effectTitles             // a row for each
	effectCount              // one row for all
)

func (o *Overview) problemRows(columns int, form effectsForm) []screen.Row {
	var rows []screen.Row
	effects := 0 // of the latest cause, so far
	for i := range o.Problems {
		p := &o.Problems[i]
		effects++
		if !p.Effect {
			effects = 0
		}
		switch {
		case !p.Effect || form == wholeEffects:
			rows = append(rows, p.rows(columns)...)
		case form == effectTitles || effects == 1:
			rows = append(rows, p.rows(columns)[0])
		default:
			rows[len(rows)-1] = screen.Row{screen.Faint.Of(fmt.Sprintf("%s%d effects, which mpreg doctor lists", p.Indent(), effects))}
		}
	}
	if len(rows) > 0 && o.Withheld != "" && o.Function == "" {
		rows = append(rows, o.withheldRow())
	}
	return rows
}

func (o *Overview) withheldRow() screen.Row {
	return screen.Row{screen.Faint.Of("error messages are missing: " + o.Withheld)}
}

// nodeRows returns the nodes. For one function, those that a problem names come first.
func (o *Overview) nodeRows(columns int) []screen.Row {
	rows := []screen.Row{screen.Titles("NODE", "STATE", "REQUESTS", "CONNS", "CALLS/S", "ERRORS/S", "P50", "P99", "CPU", "MEMORY")}
	if o.Function != "" {
		rows[0][2], rows[0][3] = screen.Faint.Of("RUNNING"), screen.Faint.Of("OLDEST")
	}
	var rest []screen.Row
	for i := range o.Nodes {
		n := &o.Nodes[i]
		load, process := screen.Row{screen.Plain.Of(strconv.FormatInt(n.InFlight, 10)), screen.Plain.Of(strconv.Itoa(n.Links))}, screen.Titles("-", "-")
		if o.Function != "" {
			load = n.backlog()
		}
		if n.Memory > 0 {
			process = screen.Row{screen.Plain.Of(fmt.Sprintf("%.0f%%", 100*n.CPU)), screen.Plain.Of(screen.ByteSize(n.Memory))}
		}
		figures := slices.Concat(load, n.figures(), process)
		if n.State != "alive" || n.Error != "" {
			figures = slices.Repeat(screen.Row{screen.Faint.Of("-")}, len(figures))
		}
		r := append(screen.Row{screen.Bold.Of(n.Name), stateStyles[n.State].Of(n.State)}, figures...)
		if o.Function != "" && !slices.ContainsFunc(o.Problems, func(p Problem) bool { return slices.Contains(p.Nodes, n.Name) }) {
			rest = append(rest, r)
		} else {
			rows = append(rows, r)
		}
	}
	return screen.Grid("llrrrrrrrr", append(rows, rest...), columns)
}

func (o *Overview) functionRows(columns int) []screen.Row {
	rows := []screen.Row{screen.Titles("FUNCTION", "LOCS", "NODES", "CALLS/S", "ERRORS/S", "P50", "P99", "RUNNING", "OLDEST")}
	for _, f := range o.Functions {
		nodes := screen.Plain.Of(strconv.Itoa(f.Nodes))
		if f.Nodes == 0 {
			nodes.Style = screen.Red
		}
		rows = append(rows, slices.Concat(screen.Row{screen.Bold.Of(diagnosis.FunctionLabel(f.Name)), screen.Plain.Of(listed(f.Locs, columns)), nodes}, f.figures(), f.backlog()))
	}
	return screen.Grid("llrrrrrrr", rows, columns)
}

// listed returns locs or names for a table. Of a long list it keeps the first, so that a registration with many
// shards does not widen the table.
func listed(names []string, columns int) string {
	const few, maxWidth = 3, 60
	if len(names) <= few {
		return screen.Cell(names).Text(screen.Unbounded)
	}
	return screen.Cell(names).Text(min(columns/6, maxWidth))
}

// shardRows returns the shards of one function. Those that a problem names come first.
func (o *Overview) shardRows(columns int) []screen.Row {
	named := make(map[string]bool)
	for i := range o.Problems {
		for _, loc := range o.Problems[i].Locs {
			named[loc] = true
		}
	}
	first := []screen.Row{screen.Titles("LOCS", "NODES", "CALLS/S", "ERRORS/S", "P50", "P99", "RUNNING", "OLDEST")}
	var rest []screen.Row
	for _, f := range o.parts {
		var names []string
		for _, m := range f.providers {
			names = append(names, m.Name)
		}
		nodes := screen.Plain.Of(listed(names, columns))
		if f.Lost != "" {
			nodes = screen.Red.Of("no provider")
		}
		r := slices.Concat(screen.Row{screen.Bold.Of(listed(f.Locs, columns)), nodes}, f.figures(), f.backlog())
		if named[strings.Join(f.Locs, "+")] {
			first = append(first, r)
		} else {
			rest = append(rest, r)
		}
	}
	return screen.Grid("llrrrrrr", append(first, rest...), columns)
}

// errorRows returns the recent errors of one function, with each message on a line of its own.
func (o *Overview) errorRows() (rows []screen.Row) {
	if o.Withheld != "" {
		rows = append(rows, o.withheldRow())
	}
	for _, e := range o.Recent {
		layout := time.TimeOnly
		if o.Time.Sub(e.Time) > 12*time.Hour {
			layout = time.DateTime
		}
		r := screen.Row{screen.Faint.Of(e.Time.In(o.Time.Location()).Format(layout) + " "), screen.Red.Of(e.Name), screen.Plain.Of(screen.Where(" at", e.Locs) + " on " + e.Node)}
		if e.Count > 1 {
			r = append(r, screen.Plain.Of(fmt.Sprintf(" ×%d", e.Count)))
		}
		if e.TraceID != "" {
			r = append(r, screen.Faint.Of(" trace "+e.TraceID))
		}
		rows = append(rows, r, screen.Row{screen.Plain.Of("  " + e.Message)})
	}
	return rows
}

// shortened returns at most n rows of a table. The last one then says how many are missing.
func shortened(rows []screen.Row, n int) []screen.Row {
	if n = max(n, 2); len(rows) <= n {
		return rows
	}
	return append(rows[:n-1], screen.Row{screen.Faint.Of(fmt.Sprintf("and %d more", len(rows)-n+1))})
}
