package engine

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// requestStarted records the start time and notifies the observers.
func (e *Execution) requestStarted(ctx context.Context) {
	if e.timeline == nil {
		return
	}
	e.timeline.start = time.Now()
	if e.origin.Node == "" { // only the entry node records a request
		e.timeline.recorder = e.timeline.observers.NewRecorder(e.origin.Identity.Name, e.timeline.start)
		if e.timeline.recorder != nil {
			e.timeline.recorder.SetTraceID(traceID(ctx))
		}
	}
	if e.timeline.observers.Wants(hook.RequestStarted) {
		e.publish(ctx, &hook.Event{Kind: hook.RequestStarted, Time: e.timeline.start})
	}
}

// requestEnded notifies the observers after all commands have finished.
func (e *Execution) requestEnded(ctx context.Context, failure *rpcerr.Error) {
	if e.timeline == nil || !e.timeline.observers.Wants(hook.RequestEnded) {
		return
	}
	now := time.Now()
	event := hook.Event{Kind: hook.RequestEnded, Time: now, Duration: now.Sub(e.timeline.start)}
	if failure != nil {
		event.Err = failure
	}
	e.publish(ctx, &event)
}

// commandStarted reports a command's start; only the first call per outcome counts. node is empty if no
// target was found.
func (e *Execution) commandStarted(ctx context.Context, o *outcome, node string) {
	if o.reported {
		return
	}
	o.reported, o.node = true, node
	if !e.wantsEvent(hook.CommandStarted) {
		return
	}
	cmd, s := o.command, o.span
	e.publish(ctx, &hook.Event{
		Kind: hook.CommandStarted, Command: cmd.Name, Function: cmd.Function, NodeID: node,
		ArgumentBytes: s.argBytes, Time: s.start,
	})
}

// commandEnded reports a command's outcome.
func (e *Execution) commandEnded(ctx context.Context, o *outcome) {
	kind := hook.CommandFinished
	if o.err != nil {
		kind = hook.CommandFailed
	}
	if !e.wantsEvent(kind) {
		return
	}
	cmd, s := o.command, o.span
	event := hook.Event{
		Kind: kind, Command: cmd.Name, Function: cmd.Function, NodeID: o.node, ArgumentBytes: s.argBytes,
		Time: s.end, Duration: s.end.Sub(s.start),
	}
	if o.err != nil {
		event.Err = o.err
	} else {
		event.Bytes = s.resultBytes
	}
	e.publish(ctx, &event)
}

// wantsEvent reports whether an observer or the caller wants command events of this kind.
func (e *Execution) wantsEvent(kind hook.EventKind) bool {
	return e.request.Events || e.timeline.observers.Wants(kind)
}

func wantsCommandEvents(s *observe.Subscribers) bool {
	return s.Wants(hook.CommandStarted) || s.Wants(hook.CommandFinished) || s.Wants(hook.CommandFailed)
}

func wantsRequestEvents(s *observe.Subscribers) bool {
	return s.Wants(hook.RequestStarted) || s.Wants(hook.RequestEnded)
}

// publish sends an event to the observers, and to the caller if it asked for events.
func (e *Execution) publish(ctx context.Context, event *hook.Event) {
	event.Request, event.Peer, event.PeerID, event.Node = e.request.Key(), e.origin.Peer, e.origin.Node, e.node.Name()
	event.Err = rpcerr.Export(event.Err) // once, so that all observers get the same error
	e.notify(ctx, event)
	if e.timeline.recorder != nil {
		e.timeline.recorder.Add(*event)
	}
	if e.request.Events && event.Command != "" {
		e.responder.Event(e.wireEvent(event))
	}
}

// notify calls the observers. It times them unless the event is known not to concern a forwarded command; see
// forwardsInline.
func (e *Execution) notify(ctx context.Context, event *hook.Event) {
	if event.NodeID == e.node.ID || event.Kind == hook.RequestEnded && e.forwarded.Load() == 0 {
		e.timeline.observers.Notify(ctx, event)
		return
	}
	start := e.node.Clock()
	e.timeline.observers.Notify(ctx, event)
	e.engine.observerLatency.Add(time.Duration(e.node.Clock() - start))
}

// wireEvent converts an event for the caller.
func (e *Execution) wireEvent(event *hook.Event) *wire.Event {
	w := &wire.Event{
		Name: event.Command, Function: event.Function, What: string(event.Kind), Node: event.NodeID,
		AtMS:       observe.Milliseconds(event.Time.Sub(e.timeline.start)),
		DurationMS: observe.Milliseconds(event.Duration), Bytes: int64(event.Bytes),
	}
	if event.Err != nil {
		w.Error = rpcerr.From(event.Err)
	}
	return w
}

// reportRejection reports that this node rejected the command.
func (c *callState) reportRejection(ctx context.Context, reason string, e *rpcerr.Error) {
	j, cmd := c.job, c.command()
	j.node.ReportRejection(ctx, hook.Event{
		Request: j.request.Key(), Peer: j.origin.Peer, PeerID: j.origin.Node,
		Command: cmd.Name, Function: cmd.Function, NodeID: j.node.ID,
	}, reason, e)
}

// reportLimit reports a rejection if err is a limit that kept the function from starting.
func (c *callState) reportLimit(ctx context.Context, err error) {
	e, ok := err.(*rpcerr.Error) //nolint:errorlint // a wrapped error belongs to another call
	if ok && e.Code == rpcerr.ResourceExhausted && e.Details[rpcerr.DetailLimit] != nil && !c.invoked.Load() {
		c.reportRejection(ctx, "", e)
	}
}

// reportsCommands reports whether an observer or the caller wants command events.
func (j *job) reportsCommands() bool { return j.timeline != nil && j.timeline.reporter != nil }

// reportsStarts reports whether an observer or the caller wants to know when a command starts.
func (j *job) reportsStarts() bool {
	return j.reportsCommands() && j.timeline.reporter.wantsEvent(hook.CommandStarted)
}
