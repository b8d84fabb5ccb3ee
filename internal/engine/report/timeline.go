package report

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// A caller can ask for a request's results and timings by level. A level is a depth in the call graph: level 0 holds
// the commands without dependencies, and every other command is on a later level than its inputs. A fan-out over locs
// takes two levels: first the calls of its shards, and then the command itself, which lists their results.

// A span is the interval in which a command ran.
type span struct {
	start, end time.Time
	// argBytes and resultBytes are encoded sizes. Only command events and chains use them.
	argBytes, resultBytes int
}

// A shardRun is one call of a fan-out over locs. Levels and summaries list these calls like commands.
type shardRun struct {
	span
	level  int
	name   string
	result codec.Value
}

// RecordShard adds a finished call of a fan-out over locs to the timeline, with its result or fallback. It must not be
// called concurrently for the same request.
func (c *Command) RecordShard(result codec.Value) {
	r := c.request
	request := r.job.Request
	wantsTimeline := request.ReturnIntermediate || request.IncludeSummary
	if !c.command.Sharded || !wantsTimeline || c.span == nil {
		return
	}
	run := shardRun{span: *c.span, level: r.job.Plan.Steps[c.index].Level - 1, name: c.command.Name}
	// The fan-outs of a request that returns intermediate results use no leases, so result is the value itself.
	if request.ReturnIntermediate {
		run.result = result
	}
	r.shards = append(r.shards, run)
}

// ChainRuns describes the first n commands of a chain that this node ran.
func (r *Request) ChainRuns(n int) []wire.ChainRun {
	runs := make([]wire.ChainRun, n)
	for i, s := range r.spans[:n] {
		runs[i] = wire.ChainRun{Duration: s.end.Sub(s.start), ArgumentBytes: s.argBytes, ResultBytes: s.resultBytes}
	}
	return runs
}

// allSpans yields the level and span of each command and shard.
func (r *Request) allSpans(yield func(int, span) bool) {
	for i, s := range r.spans {
		level := r.job.Plan.Steps[i].Level
		if r.job.Request.Commands[i].HasShards() {
			s.start = s.end // the command itself only lists the results
		}
		if !yield(level, s) {
			return
		}
	}
	for i := range r.shards {
		if run := &r.shards[i]; !yield(run.level, run.span) {
			return
		}
	}
}

// levelSpans returns, for each level, the time from its first start to its last end.
func (r *Request) levelSpans() []span {
	levels := make([]span, r.job.Plan.Levels)
	for level, s := range r.allSpans {
		l := &levels[level]
		if l.start.IsZero() || s.start.Before(l.start) {
			l.start = s.start
		}
		if s.end.After(l.end) {
			l.end = s.end
		}
	}
	// A level is empty if its fan-out had no shards. Give it a span of zero length at the start of the next level.
	for i := len(levels) - 2; i >= 0; i-- {
		if levels[i].start.IsZero() {
			next := levels[i+1].start
			levels[i] = span{start: next, end: next}
		}
	}
	return levels
}

// AddTimeline adds to a response the levels and the summary, if the caller asked for them. result returns the result
// of a command, which may be a lease.
func (r *Request) AddTimeline(response *wire.Response, result func(index int) codec.Value) {
	if r.job.Request.ReturnIntermediate {
		response.Intermediate = r.levels(result)
	}
	if r.job.Request.IncludeSummary {
		response.Summary = r.summary()
	}
}

// levels returns the results grouped by level.
func (r *Request) levels(result func(index int) codec.Value) []wire.Level {
	spans := r.levelSpans()
	levels := make([]wire.Level, len(spans))
	for i, s := range spans {
		levels[i] = wire.Level{
			RequestID: r.job.Request.Key(), Index: i, Results: wire.Results{},
			TotalLevels: len(spans), CompletedLevels: i + 1,
			Timestamp:       float64(s.end.UnixMicro()) / 1e6,
			ExecutionTimeMS: observe.Milliseconds(s.end.Sub(s.start)),
		}
	}
	for i, step := range r.job.Plan.Steps {
		levels[step.Level].Results[r.job.Request.Commands[i].Name] = wire.DescribeLease(result(i))
	}
	for i := range r.shards {
		run := &r.shards[i]
		levels[run.level].Results[run.name] = run.result
	}
	return levels
}

// summary returns how long each level took, and which one took longest.
func (r *Request) summary() *wire.Summary {
	s := &wire.Summary{
		RequestID:                r.job.Request.Key(),
		TotalExecutionTimeMS:     observe.Milliseconds(time.Since(r.start)),
		TotalLevels:              r.job.Plan.Levels,
		ParallelCommandsExecuted: r.overlapping(),
		CrossClusterHops:         r.Forwarded(),
	}
	total := 0.0
	for i, l := range r.levelSpans() {
		ms := observe.Milliseconds(l.end.Sub(l.start))
		s.LevelExecutionTimes = append(s.LevelExecutionTimes, ms)
		total += ms
		if ms > s.LevelExecutionTimes[s.BottleneckLevelIndex] {
			s.BottleneckLevelIndex = i
		}
	}
	s.AverageLevelTimeMS = total / float64(r.job.Plan.Levels)
	return s
}

// overlapping counts the commands that ran at the same time as another one.
func (r *Request) overlapping() int {
	var spans []span
	for _, s := range r.allSpans {
		spans = append(spans, s)
	}
	slices.SortFunc(spans, func(a, b span) int { return a.start.Compare(b.start) })
	count := 0
	var latestEnd time.Time
	for i, s := range spans {
		overlapsEarlier := s.start.Before(latestEnd)
		overlapsNext := i+1 < len(spans) && spans[i+1].start.Before(s.end)
		if overlapsEarlier || overlapsNext {
			count++
		}
		if s.end.After(latestEnd) {
			latestEnd = s.end
		}
	}
	return count
}
