package report

import (
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An Expansion is the outcome of looking for the elements of a fan-out.
type Expansion struct {
	Missing []wire.LeftOut // shards and patterns that have no element
	Err     *rpcerr.Error

	Partial      bool // the request continues despite Err
	MissingInput bool // Err is the consequence of another failure
}

// Expanded records the shards that a fan-out cannot call, or why it could not be expanded.
func (c *Command) Expanded(ctx context.Context, x Expansion) {
	switch {
	case x.MissingInput || c.request.job.Canceled(ctx):
	case x.Err == nil:
		for _, missing := range x.Missing {
			c.shardMissing(ctx, missing.Error, missing.Loc, true)
		}
	default:
		c.expansionFailed(ctx, x.Err, x.Partial)
	}
	if x.Err != nil && c.span != nil {
		c.finish(ctx, codec.Value{}, x.Err)
	}
}

func (c *Command) expansionFailed(ctx context.Context, err *rpcerr.Error, partial bool) {
	loc := ""
	if lost, _ := err.Details[rpcerr.DetailMissingShards].([]string); len(lost) > 0 {
		loc = lost[0]
	}
	c.shardMissing(ctx, err, loc, partial)
	if !partial {
		c.request.explained.Store(true)
	}
	c.recordFailed(ctx, err.Code, 0)
}

// shardMissing records that a fan-out could not call loc, which is a shard, a pattern or empty.
func (c *Command) shardMissing(ctx context.Context, err *rpcerr.Error, loc string, partial bool) {
	if wire.IsPattern(loc) {
		loc = ""
	}
	f := c.request.newFailure(ctx, c.command, err)
	f.Partial = partial
	c.request.addUnrouted(f, wire.ShardLast(c.command.Locs, loc), loc != "")
}

// EndFanOut is End for a fan-out, whose elements have sent the events.
func (c *Command) EndFanOut(err *rpcerr.Error) {
	c.stop()
	endStep(c.endTrace, err)
}
