package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/overview"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
)

type topCommand struct {
	Fun      string  `arg:"" optional:"" help:"Show only this function, with its recent errors, nodes and shards."`
	Interval timeout `short:"i" default:"2s" placeholder:"TIME" help:"Refresh interval. [default: ${default}]"`
	Count    uint    `short:"c" placeholder:"N" help:"Print this many samples and exit."`
	Sort     string  `enum:"calls,errors,time,name" default:"calls" placeholder:"BY" help:"Sort by calls, errors, time or name. [default: ${default}]"`
	target
}

// Help shows what the flags don't.
func (*topCommand) Help() string {
	return `Problems come first, as in the web UI: dead nodes, crash loops, expiring certificates, functions and shards without a provider, errors with their latest message, signatures that reject calls, calls that may be hung, and slow shards or nodes. With a function's name, top shows that function's recent errors, nodes and shards. Use --node to show a single node.

Figures cover the time since the previous sample. A function's errors are those that callers got, after retries; a node's are those of the calls that it ran. Calls to built-in functions such as echo are not counted. Latencies are accurate to within a factor of two. Error messages need permission to call mpreg.requests.

On a terminal, press c, e, t or n to sort and q to quit. When output is redirected, each sample is printed as a table, or as one line with -o json.

  mpreg top
  mpreg top search
  mpreg top --count 1 -o json | jq '.problems'`
}

// Run shows the cluster until the context ends.
func (c *topCommand) Run(ctx context.Context, std stdio) error {
	client, err := c.client()
	if err != nil {
		return err
	}
	defer client.Close()
	s := &survey.Survey{Client: client, Timeout: c.limit(), Node: c.Node, Function: c.Fun}
	var first *overview.Overview
	err = c.patiently(ctx, client, func(context.Context) (err error) {
		first, err = overview.Take(ctx, s) // --timeout is for each node: one that hangs must not end the command
		return err
	})
	if err != nil {
		return c.failed(err, false)
	}
	if c.Fun != "" && first.IsEmpty() {
		e := mpreg.Errorf(mpreg.NotFound, "no node provides function %q or has counted a call of it", c.Fun)
		e.Function, e.Executed = c.Fun, mpreg.ExecutedNo
		return c.failed(e, false)
	}
	if std.outDisplay != nil && c.Output == "text" && c.Count == 0 {
		c.live(ctx, std, s, first)
		return nil
	}
	ticks := time.Tick(max(1, time.Duration(c.Interval)))
	for n := uint(0); (c.Count == 0 || n < c.Count) && tick(ctx, ticks); n++ {
		o, err := overview.Take(ctx, s)
		switch {
		case ctx.Err() != nil:
		case err != nil && c.Count > 0:
			return c.failed(err, false)
		case err != nil:
			c.warn(std.err, "no response, retrying: "+err.Error())
		default:
			o.Sort(c.Sort)
			if err := c.print(std.out, o, screen.PlainPicture(o.Picture(screen.Unbounded, screen.Unbounded))+"\n"); err != nil {
				return err
			}
		}
	}
	return nil
}

// sortKeys are the keys that change --sort.
var sortKeys = map[byte]string{'c': "calls", 'e': "errors", 't': "time", 'n': "name"}

// live fills the terminal. Another goroutine asks the cluster, so that keys work while a node hangs.
func (c *topCommand) live(ctx context.Context, std stdio, s *survey.Survey, shown *overview.Overview) {
	type result struct {
		*overview.Overview
		err error
	}
	looks := make(chan result)
	var looking sync.WaitGroup
	defer looking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	looking.Go(func() {
		// The first picture has no rates, so the second one comes soon.
		for pause := time.Duration(c.Interval) / 8; tick(ctx, time.After(pause)); pause = time.Duration(c.Interval) {
			o, err := overview.Take(ctx, s)
			select {
			case looks <- result{o, err}:
			case <-ctx.Done():
			}
		}
	})
	keys, restore := readKeys(ctx, std.in)
	defer restore()
	d := std.outDisplay
	d.Send(screen.EnterScreen)
	defer d.Send(screen.LeaveScreen)
	var failure error
	for {
		foot := screen.Faint.Of("sorted by " + c.Sort + " · c calls  e errors  t time  n name · q quit")
		if failure != nil {
			foot = screen.Red.Of("no response since " + shown.Time.Format(time.TimeOnly) + ", retrying: " + failure.Error())
		}
		shown.Sort(c.Sort)
		columns, rows := d.Size()
		d.Paint(screen.CursorHome, append(shown.Picture(columns, rows-3), nil, screen.Row{foot}))
		select {
		case <-ctx.Done():
			return
		case l := <-looks:
			shown, failure = cmp.Or(l.Overview, shown), l.err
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
