package engine

import (
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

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

// beginSpan records a command's start. A single command reuses the request's start time, because reading
// the clock costs more than the rest of an event.
func (e *Execution) beginSpan(o *outcome) {
	switch {
	case o.span == nil:
	case e.graph == nil:
		*o.span = span{start: e.timeline.start}
	default:
		*o.span = span{start: time.Now()}
	}
}

// finishSpan records and reports a command's end.
func (e *Execution) finishSpan(ctx context.Context, o *outcome) {
	if o.span == nil {
		return
	}
	o.span.finish()
	if e.reportsCommands() {
		e.commandStarted(ctx, o, "") // if no node was found to run the command
		e.commandEnded(ctx, o)
	}
}

// finish records the end of s, unless recordSuccess already has.
func (s *span) finish() {
	if s.end.IsZero() {
		s.end = time.Now()
	}
}

// recordSuccess records the end of the successful attempt, given by the node's clock.
func (c *callState) recordSuccess(clock int64) {
	if c.outcome != nil && c.outcome.span != nil {
		s := c.outcome.span
		s.end = s.start.Add(time.Duration(clock - c.job.node.ClockAt(s.start)))
	}
}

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
	c.outcome.span.argBytes = n
}

// levelSpans returns, for each level, the time from its first start to its last end.
func (e *Execution) levelSpans() []span {
	levels := make([]span, e.plan.Levels)
	for i, s := range e.timeline.commands {
		l := &levels[e.plan.Steps[i].Level]
		if l.start.IsZero() || s.start.Before(l.start) {
			l.start = s.start
		}
		if s.end.After(l.end) {
			l.end = s.end
		}
	}
	return levels
}

// levels returns the results grouped by level.
func (e *Execution) levels() []wire.Level {
	spans := e.levelSpans()
	levels := make([]wire.Level, len(spans))
	for i, s := range spans {
		levels[i] = wire.Level{
			RequestID: e.request.Key(), Index: i, Results: wire.Results{},
			TotalLevels: len(spans), CompletedLevels: i + 1,
			Timestamp:       float64(s.end.UnixMicro()) / 1e6,
			ExecutionTimeMS: observe.Milliseconds(s.end.Sub(s.start)),
		}
	}
	for i, step := range e.plan.Steps {
		levels[step.Level].Results[e.request.Commands[i].Name] = e.result(i)
	}
	return levels
}

// summary returns how long each level took, and which one took longest.
func (e *Execution) summary() *wire.Summary {
	s := &wire.Summary{
		RequestID:                e.request.Key(),
		TotalExecutionTimeMS:     observe.Milliseconds(time.Since(e.timeline.start)),
		TotalLevels:              e.plan.Levels,
		ParallelCommandsExecuted: e.overlapping(),
		CrossClusterHops:         int(e.forwarded.Load()),
	}
	total := 0.0
	for i, l := range e.levelSpans() {
		ms := observe.Milliseconds(l.end.Sub(l.start))
		s.LevelExecutionTimes = append(s.LevelExecutionTimes, ms)
		total += ms
		if ms > s.LevelExecutionTimes[s.BottleneckLevelIndex] {
			s.BottleneckLevelIndex = i
		}
	}
	s.AverageLevelTimeMS = total / float64(e.plan.Levels)
	return s
}

// overlapping counts the commands that ran at the same time as another one.
func (e *Execution) overlapping() int {
	spans := slices.SortedFunc(slices.Values(e.timeline.commands), func(a, b span) int { return a.start.Compare(b.start) })
	count := 0
	var latest time.Time // latest end of the preceding spans
	for i, s := range spans {
		if s.start.Before(latest) || i+1 < len(spans) && spans[i+1].start.Before(s.end) {
			count++
		}
		if s.end.After(latest) {
			latest = s.end
		}
	}
	return count
}
