package chaos_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// call is one call of a client, and how it ended.
type call struct {
	id      string
	at      time.Duration // since the scenario began
	client  int           // the client that makes the call
	graph   *graph
	timeout time.Duration
	cancel  time.Duration // the caller gives up after this time; 0 is never
	delay   time.Duration // how much a busy machine may delay its end; 0 in fake time
	options options
	route   string // how it was sent by HTTP; empty for a Go client

	items    int // items of a stream that came before an error
	left     bool
	finished map[string]bool // the commands that an event reported as finished

	began time.Time
	took  time.Duration // how long it took; 0 while it runs
	err   *mpreg.Error
	bad   []complaint // everything that was wrong with it
}

// options are the options of a call.
type options struct {
	wait       bool          // waits for a route
	hedge      time.Duration // a second attempt is made after this time; 0 is never
	events     bool
	levels     bool          // return the results of all commands
	leave      int           // the loop over a stream ends after this many items; 0 is never
	dally      time.Duration // how long the loop takes for each item
	idempotent bool          // the client may repeat the whole call
	traced     bool          // the call's trace names it
	header     bool          // callHeader names it
	node       string        // the node that it is pinned to; empty if none
}

func (c *call) list() []mpreg.CallOption {
	var list []mpreg.CallOption
	o := c.options
	if o.wait {
		list = append(list, mpreg.WaitForRoute())
	}
	if o.hedge > 0 {
		list = append(list, mpreg.Hedge(o.hedge))
	}
	if o.node != "" {
		list = append(list, mpreg.OnNode(o.node))
	}
	if o.events {
		list = append(list, mpreg.OnEvent(c.event))
	}
	if o.header {
		list = append(list, mpreg.Header(callHeader, c.id))
	}
	if o.traced {
		list = append(list, mpreg.Header("traceparent", traceOf(c.id)))
	}
	if o.idempotent {
		list = append(list, mpreg.Idempotent())
	}
	return list
}

func (c *call) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, a %s by client %d at %v with %v", c.id, c.graph.shape, c.client, c.at, c.timeout)
	if c.route != "" {
		fmt.Fprintf(&b, ", by HTTP %s", c.route)
	}
	if c.cancel > 0 {
		fmt.Fprintf(&b, ", given up after %v", c.cancel)
	}
	if c.options != (options{}) {
		fmt.Fprintf(&b, ", %+v", c.options)
	}
	if c.took > 0 || c.err == nil {
		fmt.Fprintf(&b, ", ended after %v", c.took)
	}
	if c.err != nil {
		fmt.Fprintf(&b, " with %v %v", c.err, c.err.Details)
	}
	return b.String()
}

// do makes the call with a Go client.
func (c *call) do(ctx context.Context, client *mpreg.Client) {
	c.perform(ctx, 0, func(ctx context.Context) error { return c.run(ctx, client.With(c.list()...)) })
}

// perform makes the call with send, and checks what can be checked at once. The caller waits for
// grace beyond the deadline.
func (c *call) perform(ctx context.Context, grace time.Duration, send func(context.Context) error) {
	for i := range c.graph.commands {
		w := &c.graph.commands[i].work
		w.Traced, w.Header = c.options.traced, c.options.header
	}
	c.began = time.Now()
	ctx, cancel := context.WithTimeout(ctx, c.timeout+grace)
	defer cancel()
	if c.cancel > 0 {
		defer time.AfterFunc(c.cancel, cancel).Stop()
	}
	err := send(ctx)
	c.took = time.Since(c.began)
	if err != nil && !errors.As(err, &c.err) {
		c.wrong(groundless, "the error is a %T: %v", err, err)
	}
	end := c.timeout
	if c.cancel > 0 {
		end = min(end, c.cancel)
	}
	if c.took > end+grace+overdue+c.delay {
		c.wrong(late, "it ended %v after its end", c.took-end)
	}
	if c.err != nil {
		c.judge(end)
	} else if c.options.events && len(c.finished) != len(c.graph.commands) && !c.left {
		c.wrong(wrongResult, "there were events that %v had finished", slices.Sorted(maps.Keys(c.finished)))
	}
}

// overdue is how much later than its deadline a call may end: fake time goes on
// only when all goroutines wait.
const overdue = time.Millisecond

// run makes the call and checks its results.
func (c *call) run(ctx context.Context, client *mpreg.Client) error {
	if c.graph.shape == "stream" {
		cmd := &c.graph.commands[0]
		return c.stream(ctx, mpreg.Stream[result](ctx, client.With(mpreg.At(cmd.locs...)), cmd.function.name, cmd.work))
	}
	request := c.graph.request()
	if c.options.levels {
		request.ReturnIntermediate().IncludeSummary()
	}
	response, err := client.Do(ctx, request)
	if err != nil {
		return err
	}
	if c.options.levels {
		c.checkLevels(response)
	}
	for _, left := range response.LeftOut {
		if !c.graph.timesOut(left.Command) {
			c.wrong(wrongResult, "%s[%s] was left out: %v %v", left.Command, left.Loc, left.Err, left.Err.Details)
		}
	}
	c.checkResults(response.Results)
	return nil
}

// checkResults checks the results, by the names of their commands.
func (c *call) checkResults(results map[string]mpreg.Value) {
	want := c.graph.expected()
	if len(results) != len(want) {
		c.wrong(wrongResult, "%d results, want %d", len(results), len(want))
	}
	for i, tree := range want {
		if got, err := results[commandName(i)].Any(); err != nil {
			c.wrong(wrongResult, "the result of %s: %v", commandName(i), err)
		} else if !same(got, tree) {
			c.wrong(wrongResult, "the result of %s is wrong: %.200v, want %.200v", commandName(i), got, tree)
		}
	}
}

// checkLevels checks what the response says about the execution.
func (c *call) checkLevels(response *mpreg.Response) {
	told := 0
	for _, level := range response.Levels {
		told += len(level.Results)
	}
	if s := response.Summary; s == nil || told != len(c.graph.commands) || len(s.Levels) != len(response.Levels) {
		c.wrong(wrongResult, "%d results in %d levels, want %d; summary %+v", told, len(response.Levels), len(c.graph.commands), s)
	}
}

// stream reads a stream and checks its items.
func (c *call) stream(ctx context.Context, items iter.Seq2[result, error]) error {
	cmd := &c.graph.commands[0]
	name, w := cmd.function.name, cmd.work
	n := 0
	for item, err := range items {
		if err != nil {
			c.items = n
			return err
		}
		if want := w.item(name, n); item != want {
			c.wrong(wrongResult, "item %d is wrong: %.200v, want %.200v", n, item, want)
		}
		if n++; n == c.options.leave {
			c.left = true
			return nil
		}
		if c.options.dally > 0 {
			select {
			case <-time.After(c.options.dally):
			case <-ctx.Done():
			}
		}
	}
	if n != w.Items {
		c.wrong(wrongResult, "%d items, want %d", n, w.Items)
	}
	return nil
}

// event records an event of a call.
func (c *call) event(e mpreg.Event) {
	if e.Kind == mpreg.CommandFinished {
		if c.finished == nil {
			c.finished = make(map[string]bool)
		}
		c.finished[e.Command] = true
	}
}

// same reports whether two trees are equal, whatever the types of their numbers.
func same(a, b any) bool {
	x, y := sha256.New(), sha256.New()
	digest(x, a)
	digest(y, b)
	return slices.Equal(x.Sum(nil), y.Sum(nil))
}
