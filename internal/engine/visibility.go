package engine

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A [hook.ListFilter] hides functions from a caller. It applies on the node through which a request enters,
// because other nodes may have different rules, or none.

// visibleTo returns the test for the functions that a request's sender may see, or nil for all.
func (eng *Engine) visibleTo(origin *Origin) func(function string) bool {
	if filter := eng.node.Options.ListFilter; filter != nil && origin.entry {
		return filter.MayList(origin.Identity.Name)
	}
	return nil
}

// describesAll reports whether a request's sender may describe every function. Being allowed to list them all
// is not enough.
func (eng *Engine) describesAll(origin *Origin) bool {
	filter, ok := eng.node.Options.ListFilter.(interface{ MayDescribeAll(caller string) bool })
	return ok && filter.MayDescribeAll(origin.Identity.Name)
}

// A resultFilter removes hidden functions from the result of a built-in function that ran on another node.
type resultFilter struct {
	filter  registry.ResultFilter
	visible func(function string) bool
}

func (f *resultFilter) apply(result codec.Value) (codec.Value, error) {
	v, err := f.filter(result, f.visible)
	if err != nil { // its text may quote the result
		return codec.Value{}, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedYes,
			"cannot filter another node's listing in codec %q; use JSON or CBOR", result.Codec().Name())
	}
	return v, nil
}

// restrictBuiltin keeps a built-in function that is about to run on another node from revealing hidden
// functions.
func (eng *Engine) restrictBuiltin(call *callState) *rpcerr.Error {
	if eng.node.Options.ListFilter == nil {
		return nil
	}
	builtin, _ := eng.offers.Match(call.cmd.Function, nil)
	if builtin.Fn.Inquiry && len(call.splices) > 0 && !eng.describesAll(&call.job.origin) { // the authorizer would see only placeholders
		return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo,
			"cannot authorize %s with an argument from a large result of another command; pass the argument itself",
			call.cmd.Function).At("", "", eng.node.Name())
	}
	if visible := eng.visibleTo(&call.job.origin); visible != nil && builtin.Fn.Filter != nil {
		call.filter = &resultFilter{builtin.Fn.Filter, visible}
	}
	return nil
}

// authorizeShardLookup rejects a fan-out of a hidden function before its shards are looked up. Its elements would
// be denied too, but their names and number would reveal the shards.
func (e *Execution) authorizeShardLookup(ctx context.Context, cmd *wire.Command) *rpcerr.Error {
	required := cmd.Options.RequireShards
	if required == 0 && !slices.ContainsFunc(cmd.Options.FanOut, isPattern) {
		return nil
	}
	if visible := e.engine.visibleTo(&e.origin); visible == nil || visible(cmd.Function) {
		return nil
	}
	call := &callState{job: &e.job, cmd: cmd, invocation: hook.Invocation{Function: cmd.Function, Command: cmd.Name, Locs: cmd.Locs}}
	new(Scope).bind(ctx, call)
	err := e.engine.authorizeUnrouted(call.scope, call)
	switch {
	case err == nil: // the rules have just changed
		return nil
	case required > 0: // so that no fallback replaces the error
		return rpcerr.From(err).WithDetail(detailRequiredShards, int64(required))
	}
	return rpcerr.From(err)
}
