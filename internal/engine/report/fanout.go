package report

import (
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An Expansion is the outcome of expanding a fan-out into its elements, which are the individual calls.
type Expansion struct {
	// Missing lists the shards and patterns for which no call can be made.
	Missing []wire.LeftOut
	// Err is the error of a fan-out that could not be expanded at all.
	Err *rpcerr.Error

	// Partial reports whether the request continues despite Err.
	Partial bool
}

// Expanded records the shards that a fan-out cannot call, or why it could not be expanded.
func (c *Command) Expanded(ctx context.Context, x Expansion) {
	switch {
	case c.request.job.Canceled(ctx): // which does not count as an error
	case x.Err == nil:
		for _, missing := range x.Missing {
			c.shardMissing(ctx, missing.Error, missing.Loc, true)
		}
	default:
		c.expansionFailed(ctx, x.Err, x.Partial)
	}
	// A fan-out that failed here has no elements to send events, so it sends its own.
	if x.Err != nil && c.span != nil {
		c.finish(ctx, codec.Value{}, x.Err)
	}
}

// expansionFailed counts one error for a fan-out that could not be expanded. If err lists missing shards, the error is
// attributed to the first.
func (c *Command) expansionFailed(ctx context.Context, err *rpcerr.Error, partial bool) {
	loc := ""
	if lost, _ := err.Details[rpcerr.DetailMissingShards].([]string); len(lost) > 0 {
		loc = lost[0]
	}
	c.shardMissing(ctx, err, loc, partial)
	if !partial {
		c.request.causeCounted.Store(true) // so that the request does not count this failure again
	}
	c.addToRequestRecord(ctx, err.Code, 0)
}

// shardMissing records that a fan-out could not call the shard loc. If loc is a pattern or empty, the failure names no
// shard. partial reports whether the request continues.
func (c *Command) shardMissing(ctx context.Context, err *rpcerr.Error, loc string, partial bool) {
	if wire.IsPattern(loc) {
		loc = ""
	}
	f := c.request.newFailure(ctx, c.command, err)
	f.Partial = partial
	c.request.addUnrouted(f, wire.ShardLast(c.command.Locs, loc), loc != "")
}

// EndFanOut is like End for a whole fan-out. It sends no events and counts no error, because the elements have done so.
func (c *Command) EndFanOut(err *rpcerr.Error) {
	c.endSpan()
	endStep(c.endTrace, err)
}
