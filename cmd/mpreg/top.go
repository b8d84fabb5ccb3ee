package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"
)

type topCommand struct {
	Interval timeout `short:"i" default:"2s" placeholder:"TIME" help:"Refresh interval. [default: ${default}]"`
	Count    uint    `short:"c" placeholder:"N" help:"Print this many samples and exit."`
	Sort     string  `enum:"calls,errors,time,name" default:"calls" placeholder:"BY" help:"Sort by calls, errors, time or name. [default: ${default}]"`
	target
}

// Help shows what the flags don't.
func (*topCommand) Help() string {
	return `Figures cover the time since the previous sample. Calls are counted on the node that ran them; calls to built-in functions such as echo are not counted. Latencies are accurate to within a factor of two. Unhealthy nodes are listed first. Use --node to show a single node.

On a terminal, press c, e, t or n to sort and q to quit. When output is redirected, each sample is printed as a table, or as one line with -o json.

  mpreg top
  mpreg top --count 1 -o json | jq '.functions[0]'`
}

// Run shows the cluster until the context ends.
func (c *topCommand) Run(ctx context.Context, std stdio) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	s := &survey{client: client, limit: c.limit(), only: c.Node}
	var first *overview
	err = c.patiently(ctx, client, func(context.Context) (err error) {
		first, err = s.look(ctx) // --timeout is for each node: one that hangs must not end the command
		return err
	})
	if err != nil {
		return c.failed(err, false)
	}
	if std.outDisplay != nil && c.Output == "text" && c.Count == 0 {
		c.live(ctx, std, s, first)
		return nil
	}
	ticks := time.Tick(max(1, time.Duration(c.Interval)))
	for n := uint(0); (c.Count == 0 || n < c.Count) && tick(ctx, ticks); n++ {
		o, err := s.look(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil && c.Count > 0:
			return c.failed(err, false)
		case err != nil:
			c.warn(std.err, "no response, retrying: "+printable(err.Error()))
		default:
			o.sort(c.Sort)
			if err := c.print(std.out, o, plainPicture(o.picture(unbounded, unbounded))+"\n"); err != nil {
				return err
			}
		}
	}
	return nil
}

// sortKeys are the keys that change --sort.
var sortKeys = map[byte]string{'c': "calls", 'e': "errors", 't': "time", 'n': "name"}

// live fills the terminal. Another goroutine asks the cluster, so that keys work while a node hangs.
func (c *topCommand) live(ctx context.Context, std stdio, s *survey, shown *overview) {
	type look struct {
		*overview
		err error
	}
	looks := make(chan look)
	var looking sync.WaitGroup
	defer looking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	looking.Go(func() {
		// The first picture has no rates, so the second one comes soon.
		for pause := time.Duration(c.Interval) / 8; tick(ctx, time.After(pause)); pause = time.Duration(c.Interval) {
			o, err := s.look(ctx)
			select {
			case looks <- look{o, err}:
			case <-ctx.Done():
			}
		}
	})
	keys, restore := readKeys(ctx, std.in)
	defer restore()
	d := std.outDisplay
	d.send(enterScreen)
	defer d.send(leaveScreen)
	var failure error
	for {
		foot := faint.of("sorted by " + c.Sort + " · c calls  e errors  t time  n name · q quit")
		if failure != nil {
			foot = red.of("no response since " + shown.Time.Format(time.TimeOnly) + ", retrying: " + failure.Error())
		}
		shown.sort(c.Sort)
		columns, rows := d.size()
		d.paint(cursorHome, append(shown.picture(columns, rows-3), nil, row{foot}))
		select {
		case <-ctx.Done():
			return
		case l := <-looks:
			shown, failure = cmp.Or(l.overview, shown), l.err
		case key := <-keys:
			const ctrlC, ctrlD = 3, 4
			if key == 'q' || key == ctrlC || key == ctrlD {
				return
			}
			c.Sort = cmp.Or(sortKeys[key], c.Sort)
		}
	}
}

// readKeys returns the keys that are pressed, and a function that makes the terminal what it was. A read of a
// terminal can't be interrupted, so the goroutine may stay until the process ends.
func readKeys(ctx context.Context, in io.Reader) (pressed <-chan byte, restore func()) {
	restore = func() {}
	if f, ok := in.(*os.File); ok {
		before, err := term.MakeRaw(int(f.Fd()))
		if err != nil {
			return nil, restore // a pipe has no keys
		}
		restore = func() { _ = term.Restore(int(f.Fd()), before) }
	}
	keys := make(chan byte)
	go func() {
		var key [1]byte
		for ctx.Err() == nil {
			if _, err := io.ReadFull(in, key[:]); err != nil {
				return
			}
			select {
			case keys <- key[0]:
			case <-ctx.Done():
			}
		}
	}()
	return keys, restore
}

// sort sorts nodes and functions as --sort says. Nodes that need a look stay first.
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
	slices.SortFunc(o.Functions, func(a, b functionLoad) int {
		return cmp.Or(cmp.Compare(figure(&b.traffic), figure(&a.traffic)), strings.Compare(a.Name, b.Name), slices.Compare(a.Locs, b.Locs))
	})
}

func (n *nodeLoad) urgency() int {
	if n.Error != "" {
		return slices.Index(byUrgency, "suspect")
	}
	return slices.Index(byUrgency, n.State)
}

var (
	byUrgency   = []string{"left", "alive", "suspect", "dead"}
	stateStyles = map[string]style{"left": faint, "alive": green, "suspect": yellow, "dead": red}
)

// picture returns a summary, the nodes and the functions. If both tables are long, each gets half of the rows.
func (o *overview) picture(columns, rows int) []row {
	states := make(map[string]int)
	nodes := []row{titles("NODE", "STATE", "REQUESTS", "CONNS", "CALLS/S", "ERRORS/S", "P50", "P99", "")}
	for _, n := range o.Nodes {
		states[n.State]++
		figures := append(row{plain.of(strconv.Itoa(n.InFlight)), plain.of(strconv.Itoa(n.Links))}, n.figures()...)
		if n.State != "alive" || n.Error != "" {
			figures = slices.Repeat(row{faint.of("-")}, len(figures))
		}
		nodes = append(nodes, slices.Concat(row{bold.of(n.Name), stateStyles[n.State].of(n.State)}, figures, row{red.of(n.Error)}))
	}
	functions := []row{titles("FUNCTION", "LOCS", "NODES", "CALLS/S", "ERRORS/S", "P50", "P99")}
	for _, f := range o.Functions {
		functions = append(functions, append(row{bold.of(f.Name), plain.of(cell(f.Locs).text(unbounded)), plain.of(strconv.Itoa(f.Nodes))}, f.figures()...))
	}
	head := row{bold.of(cmp.Or(o.Cluster, "mpreg")), plain.of(fmt.Sprintf(" · %s · %s calls/s, %s errors/s · %s",
		(&status{Members: states}).members(), amount(o.Calls), amount(o.Failed), o.Time.Format(time.TimeOnly)))}
	rows -= 3
	nodes = shortened(grid("llrrrrrrl", nodes, columns), max(rows/2, rows-len(functions)))
	return slices.Concat([]row{head, nil}, nodes, []row{nil}, shortened(grid("llrrrrr", functions, columns), rows-len(nodes)))
}

// figures returns calls, errors and two times.
func (t *traffic) figures() row {
	if t.Calls == 0 {
		return titles("0", "0", "-", "-")
	}
	failed := faint.of("0")
	if t.Failed > 0 {
		failed = red.of(amount(t.Failed))
	}
	return row{plain.of(amount(t.Calls)), failed, plain.of(briefMS(t.P50)), plain.of(briefMS(t.P99))}
}

// shortened returns at most n rows of a table. The last one then says how many are missing.
func shortened(rows []row, n int) []row {
	if n = max(n, 2); len(rows) <= n {
		return rows
	}
	return append(rows[:n-1], row{faint.of(fmt.Sprintf("and %d more", len(rows)-n+1))})
}
