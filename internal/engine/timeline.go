package engine

import (
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// A timeline records when a request and its commands ran, and who is notified.
type timeline struct {
	start     time.Time
	commands  []span
	shards    []shardRun           // only if the caller asked for levels or a summary
	reporter  *Execution           // publishes command events; nil if nobody wants them
	observers *observe.Subscribers // snapshot taken by Prepare
	recorder  *observe.Recorder    // nil if the request is not recorded
}

// A span is the interval in which a command ran.
type span struct {
	start, end            time.Time
	argBytes, resultBytes int // measured only for command events and chains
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
	if o.span.finish(); o.span.resultBytes == 0 { // otherwise another node reported it
		o.span.resultBytes = len(o.value.Bytes())
		if lease := wire.LeaseOf(o.value); lease != nil {
			o.span.resultBytes = int(lease.Size)
		}
	}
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
	if !c.job.reportsCommands() && !c.job.request.Chain || c.outcome == nil {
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

// A shardRun is one call of a fan-out over locs. Levels and summaries list these calls like commands.
type shardRun struct {
	span
	level  int
	name   string
	result codec.Value
}

// recordShard records an element that has ended, with its fallback if it has one.
func (e *Execution) recordShard(o *outcome) {
	if !o.command.Sharded || !e.request.ReturnIntermediate && !e.request.IncludeSummary || o.span.start.IsZero() {
		return
	}
	run := shardRun{span: *o.span, level: e.plan.Steps[o.index].Level - 1, name: o.command.Name}
	if e.request.ReturnIntermediate { // no result of such a request is leased
		run.result = o.value
	}
	e.timeline.shards = append(e.timeline.shards, run)
}

// spans yields the level and span of each command and shard.
func (e *Execution) spans(yield func(int, span) bool) {
	for i, s := range e.timeline.commands {
		level := e.plan.Steps[i].Level
		if e.request.Commands[i].HasShards() {
			s.start = s.end // the command itself only lists the results
		}
		if !yield(level, s) {
			return
		}
	}
	for i := range e.timeline.shards {
		if run := &e.timeline.shards[i]; !yield(run.level, run.span) {
			return
		}
	}
}

// levelSpans returns, for each level, the time from its first start to its last end.
func (e *Execution) levelSpans() []span {
	levels := make([]span, e.plan.Levels)
	for level, s := range e.spans {
		l := &levels[level]
		if l.start.IsZero() || s.start.Before(l.start) {
			l.start = s.start
		}
		if s.end.After(l.end) {
			l.end = s.end
		}
	}
	for i := len(levels) - 2; i >= 0; i-- {
		if next := levels[i+1].start; levels[i].start.IsZero() { // its fan-out had no shards
			levels[i] = span{start: next, end: next}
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
		levels[step.Level].Results[e.request.Commands[i].Name] = wire.DescribeLease(e.result(i))
	}
	for i := range e.timeline.shards {
		run := &e.timeline.shards[i]
		levels[run.level].Results[run.name] = run.result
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
	var spans []span
	for _, s := range e.spans {
		spans = append(spans, s)
	}
	slices.SortFunc(spans, func(a, b span) int { return a.start.Compare(b.start) })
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
