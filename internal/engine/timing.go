package engine

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Limited tells of a command that did not start here because of err, if a limit is the reason.
func (c *Call) Limited(ctx context.Context, err error) {
	if e, ok := err.(*rpcerr.Error); ok && e.Code == rpcerr.ResourceExhausted && e.Details[wire.DetailLimit] != nil && !c.Invoked.Load() { //nolint:errorlint // a wrapped one is about another call
		c.refused(ctx, "", e)
	}
}

// Times says when a request and each of its commands ran.
type Times struct {
	Start     time.Time
	Commands  []Span
	Reporter  reporter             // nil if neither the observers nor the caller want to know of the commands
	Observers *observe.Subscribers // those that there were when the execution was made
	Record    *observe.Recorder    // nil if the node does not keep how the request goes
}

// Span is the time in which a command ran.
type Span struct {
	Start, End time.Time
	Taken      int // bytes of arguments; only counted for a reporter
}

// Begin notes the start of a command. A single command starts with its request: to read the
// clock takes longer than all else that is done for an event.
func (t *Times) Begin(index int) {
	s := Span{Start: t.Start}
	if len(t.Commands) > 1 {
		s.Start = time.Now()
	}
	t.Commands[index] = s
}

// Finish notes the end of a command, unless succeeded has done so.
func (t *Times) Finish(index int) {
	if s := &t.Commands[index]; s.End.IsZero() {
		s.End = time.Now()
	}
}

// Succeeded notes when the attempt ended that gave the command its result.
func (c *Call) Succeeded(clock int64) {
	if c.Job.Times != nil && c.Outcome != nil {
		s := &c.Job.Times.Commands[c.Index]
		s.End = s.Start.Add(time.Duration(clock - c.Job.Self.ClockAt(s.Start)))
	}
}

// reporter is told that a command is about to run at a node; only the first time counts.
type reporter interface {
	CommandStarted(ctx context.Context, o *Outcome, node string)
}

// Reports says whether the observers or the caller want to know of the steps.
func (j *Job) Reports() bool { return j.Times != nil && j.Times.Reporter != nil }

// Measure notes the encoded size of the arguments of a call, for its events.
func (c *Call) Measure() {
	if !c.Job.Reports() || c.Outcome == nil {
		return
	}
	n := 0
	for i := range c.Invocation.Args {
		n += len(c.Invocation.Args[i].Bytes())
	}
	for _, v := range c.Invocation.Kwargs {
		n += len(v.Bytes())
	}
	c.Job.Times.Commands[c.Index].Taken = n
}
