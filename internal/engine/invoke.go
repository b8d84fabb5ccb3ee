package engine

import (
	"cmp"
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// callFunction runs f and returns its result in the caller's codec. The error is an *rpcerr.Error or
// the function's own.
func (c *Call) callFunction(ctx context.Context, f *registry.Function, inv *hook.Invocation) (codec.Value, error) {
	if f.External != nil {
		return c.callExternal(ctx, f.External, inv)
	}
	if f.Semaphore != nil && !c.Turn { // before decoding: a rejection must cost less than a call
		if err := c.TakeTurn(ctx, f.Semaphore); err != nil {
			return codec.Value{}, err
		}
		defer f.Semaphore.Release()
	}
	if f.Lists {
		done, err := c.Job.engine.Gate.BeginListing(ctx, c.Job.Origin.Quota)
		if err != nil {
			return codec.Value{}, err
		}
		defer done()
	}
	args, kwargs := inv.Args, inv.Kwargs
	if f.Keyword != "" && len(args) == 0 && len(kwargs) == 1 {
		if arg, ok := kwargs[f.Keyword]; ok {
			args, kwargs = []codec.Value{arg}, nil
		}
	}
	v, err := f.Typed.Call(ctx, args, kwargs, (*TypedCall)(c))
	if err != nil {
		return codec.Value{}, TypedError(ctx, err)
	}
	return v, nil
}

// callExternal runs a worker's function.
func (c *Call) callExternal(ctx context.Context, run registry.ExternalFunc, inv *hook.Invocation) (codec.Value, error) {
	external := &registry.ExternalCall{
		Invocation: *inv, Caller: c.Job.Origin.Identity, Forwarded: c.Job.Origin.Hops > 0, MayHaveRun: c.Again,
		Start: func() (undo func()) {
			before := c.Invoked.Swap(true)
			return func() { c.Invoked.Store(before) }
		},
	}
	if c.SendItem != nil {
		external.Emit = func(ctx context.Context, item codec.Value) *rpcerr.Error {
			if err := (*TypedCall)(c).Emit(ctx, item); err != nil {
				return rpcerr.From(TypedError(ctx, err)).WithExecuted(rpcerr.ExecutedYes)
			}
			return nil
		}
	}
	ranBefore := c.Invoked.Load() // an interceptor may call the function again
	v, streamed, err := run(ctx, external)
	switch {
	case err == nil:
		c.Streamed = streamed
		return v, nil
	case ranBefore && err.Executed == rpcerr.ExecutedNo:
		return codec.Value{}, err.WithExecuted(rpcerr.ExecutedMaybe)
	}
	return codec.Value{}, err
}

// TypedCall is a command's context as the gofunc.Caller of its function.
type TypedCall Call

// Started implements gofunc.Caller.
func (c *TypedCall) Started() { c.Invoked.Store(true) }

// Encode implements gofunc.Caller.
func (c *TypedCall) Encode(x any) (codec.Value, error) { return c.Job.encode(x) }

// TakesItems implements gofunc.Caller.
func (c *TypedCall) TakesItems() bool { return c.SendItem != nil }

// Emit implements gofunc.Caller.
func (c *TypedCall) Emit(ctx context.Context, item codec.Value) error {
	c.Emitted.Add(1)
	return c.SendItem(ctx, item)
}

// ListOf implements gofunc.Caller.
func (c *TypedCall) ListOf() (codec.Codec, int64) {
	return c.Job.Codec, c.Job.Self.Config.MaxMessageBytes
}

// TypedError returns the error of a call as the caller gets it.
func TypedError(ctx context.Context, err error) error {
	switch e := err.(type) { //nolint:errorlint // a wrapped error is the function's
	case *gofunc.Failure:
		return rpcerr.FromFunction(ctx, e.Err)
	case *wire.Error:
		return rpcerr.FromWire(e)
	}
	if ctx.Err() != nil && err == ctx.Err() { //nolint:errorlint // its own end
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	return err
}

// InvokeFunction is the innermost Invoker: it calls the function that the command was routed
// to.
func InvokeFunction(ctx context.Context, inv *hook.Invocation) (codec.Value, error) {
	call := CallOf(ctx)
	if call == nil {
		return codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedNo, "an interceptor replaced the context of the call instead of deriving from it")
	}
	return call.Invoke(ctx, inv)
}

func (c *Call) Invoke(ctx context.Context, inv *hook.Invocation) (codec.Value, error) {
	if c.Emitted.Load() > 0 {
		return codec.Value{}, cmp.Or(c.Cut, rpcerr.ErrStreamRetried) // the caller must not get the items again
	}
	v, err := c.callFunction(ctx, c.Fn, inv)
	c.Whole = err == nil
	if c.Emitted.Load() > 0 {
		c.Cut = err
	}
	if err != nil {
		c.Limited(ctx, err)
	}
	return v, err
}

// An authorizer of a node is asked in runLocal, where the offer is known that runs. For commands
// that clients send to this node and that other nodes run, it is asked here.
