package chaos_test

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
)

// A transport is how a probe reaches its coordinator.
type transport string

const (
	byClient  transport = "a Go client"
	inProcess transport = "Server.Client"
	byHTTP    transport = "HTTP"
)

// A probe is a call of TestAvailability. Its at is when it began.
type probe struct {
	*call
	transport transport
	nodes     []int            // the coordinator, or all configured nodes of a Go client
	replies   map[string]error // of a CallAll, by node name
	rejected  *probe           // an earlier attempt over HTTP, which a stopping node did not execute
}

// end returns when the probe ended.
func (p *probe) end() time.Duration { return p.at + p.took }

// do makes the probe's call with a Go client.
func (p *probe) do(ctx context.Context, client *mpreg.Client) {
	switch p.graph.shape {
	case callAllShape:
		p.perform(ctx, 0, func(ctx context.Context) error { return p.callAll(ctx, client.With(p.list()...)) })
	case uploadShape:
		p.perform(ctx, 0, func(ctx context.Context) error { return p.upload(ctx, client.With(p.list()...)) })
	default:
		p.call.do(ctx, client)
	}
}

// callAll calls every provider, and records their replies.
func (p *probe) callAll(ctx context.Context, client *mpreg.Client) error {
	f, w := p.graph.commands[0].function, p.graph.commands[0].work
	want := w.compute(f.name, []any{})
	p.replies = make(map[string]error)
	for reply, err := range mpreg.CallAll[result](ctx, client, f.name, f.arguments(w, []any{})...) {
		if reply.Node == "" {
			return err
		}
		if err == nil && reply.Value != want {
			p.wrong(wrongResult, "%s replied %v, want %v", reply.Node, reply.Value, want)
		}
		if p.replies[reply.Node] == nil { // a restarted node may be listed twice
			p.replies[reply.Node] = err
		}
	}
	return nil
}

// upload streams the items of the command's work to its function.
func (p *probe) upload(ctx context.Context, client *mpreg.Client) error {
	f, w := p.graph.commands[0].function, p.graph.commands[0].work
	items := func(yield func(result, error) bool) {
		if err := f.stream(ctx, w, yield); err != nil {
			yield(result{}, err)
		}
	}
	got, err := mpreg.Call[result](ctx, client, f.name, w, iter.Seq2[result, error](items))
	if want := w.compute(f.name, []any{w.items(f.name)}); err == nil && got != want {
		p.wrong(wrongResult, "the result is %.40v, want %.40v", got, want)
	}
	return err
}

// describe returns the probe's request and outcome, and where its commands ran.
func (p *probe) describe(l *ledger) string {
	text := fmt.Sprintf("%s, a %s through %s%s at node %v from %v to %v", p.id, p.graph.shape, p.transport, p.route, p.nodes, p.at, p.end())
	if p.options != (options{}) {
		text += fmt.Sprintf(", %+v", p.options)
	}
	for i := range p.graph.commands {
		c := &p.graph.commands[i]
		text += fmt.Sprintf("\n    %s = %s; ran on %v", commandName(i), c.describe(), l.starts(c.work.Key))
		if c.work.Via != "" {
			text += fmt.Sprintf(", nested on %v %v", l.starts(c.work.inner().Key), l.starts(c.work.inner().inner().Key))
		}
	}
	return text
}

// describe returns a command in one line.
func (c *command) describe() string {
	var inputs []string
	for _, in := range c.inputs {
		inputs = append(inputs, strings.TrimSuffix(commandName(in.from)+"."+in.field, "."))
	}
	parts := []string{fmt.Sprintf("%s(%s) takes %v for %d B", c.function.name, strings.Join(inputs, ", "), c.work.Takes, c.work.Size)}
	note := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	note(c.work.Items > 0, "%d items", c.work.Items)
	note(c.locs != nil, "At%v", c.locs)
	note(c.key > 0, "Key(%d)", c.key)
	note(c.key == 0, "Key(input)")
	note(c.prefer != "", "Prefer(%s)", c.prefer)
	note(c.maps(), "Each")
	note(c.named, "AtEach%v", c.shards)
	note(c.shards != nil && !c.named, "AtEach(%s)", shardPattern)
	note(c.required, "RequireShards")
	note(c.optional, "Optional(%v)", c.timeout)
	note(c.work.Via != "", "calls %s", c.work.Via)
	note(c.work.Deeper != "", "which calls %s", c.work.Deeper)
	note(c.work.Direct, "through Server.Client")
	return strings.Join(parts, ", ")
}
