package engine

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// reportLimit reports a rejection if err is a limit that kept the function from starting.
func (c *callState) reportLimit(ctx context.Context, err error) {
	if e, ok := err.(*rpcerr.Error); ok && e.Code == rpcerr.ResourceExhausted && e.Details[wire.DetailLimit] != nil && !c.invoked.Load() { //nolint:errorlint // a wrapped one is about another call
		c.reportRejection(ctx, "", e)
	}
}

// A timeline records when a request and its commands ran, and who is notified.
type timeline struct {
	start     time.Time
	commands  []span
	reporter  *Execution           // publishes command events; nil if nobody wants them
	observers *observe.Subscribers // snapshot taken by Prepare
	recorder  *observe.Recorder    // nil if the request is not recorded
}

// A span is the interval in which a command ran.
type span struct {
	start, end time.Time
	argBytes   int // measured only for command events
}

// begin records a command's start. A single command reuses the request's start time, because reading
// the clock costs more than the rest of an event.
func (t *timeline) begin(index int) {
	s := span{start: t.start}
	if len(t.commands) > 1 {
		s.start = time.Now()
	}
	t.commands[index] = s
}

// finish records a command's end, unless recordSuccess already has.
func (t *timeline) finish(index int) {
	if s := &t.commands[index]; s.end.IsZero() {
		s.end = time.Now()
	}
}

// recordSuccess records the end of the successful attempt, given by the node's clock.
func (c *callState) recordSuccess(clock int64) {
	if c.job.timeline != nil && c.outcome != nil {
		s := &c.job.timeline.commands[c.index]
		s.end = s.start.Add(time.Duration(clock - c.job.node.ClockAt(s.start)))
	}
}

// reportsCommands reports whether an observer or the caller wants command events.
func (j *job) reportsCommands() bool { return j.timeline != nil && j.timeline.reporter != nil }

// measureArgs records the encoded size of the arguments, for events.
func (c *callState) measureArgs() {
	if !c.job.reportsCommands() || c.outcome == nil {
		return
	}
	n := 0
	for i := range c.invocation.Args {
		n += len(c.invocation.Args[i].Bytes())
	}
	for _, v := range c.invocation.Kwargs {
		n += len(v.Bytes())
	}
	c.job.timeline.commands[c.index].argBytes = n
}
