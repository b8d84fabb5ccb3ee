package mpreg

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Intercept adds interceptors for outgoing calls; see [Interceptor]. Use it, for example, to copy a value from the
// context of each call into a header. The option has two uses:
//
//   - As a [ServerOption], it applies to all in-process clients of the node: those of [Server.Client],
//     [Server.ClientFor] and [FromContext]. In contrast, [WithInterceptors] wraps the calls that the node runs.
//   - As a [CallOption], it applies to one client or view, of any kind. These interceptors run inside those that the
//     client already has.
//
// In a call through FromContext, [Invocation.Headers] lacks the inherited headers, which the node adds afterwards unless
// the call has its own of the same name. [InfoFromContext] returns them.
//
// Intercept calls each Interceptor once, so all clients with the same option share the interceptors' state. Giving a
// client an option that it already has changes nothing.
func Intercept(interceptors ...Interceptor) interface {
	ServerOption
	CallOption
} {
	c := new(callChain)
	c.invoke = intercept(c.next, interceptors)
	return c
}

// A callChain holds the interceptors of one [Intercept] option. Many clients may share it, so it finds out from each
// Invocation what follows it.
type callChain struct{ invoke Invoker }

func (c *callChain) applyServer(o *serverSettings) { o.outgoing = o.outgoing.with(c) }

func (c *callChain) applyClient(o *clientOptions) { c.applyCall(&o.call) }

func (c *callChain) applyCall(o *callOptions) { o.chains = o.chains.with(c) }

// next is the innermost Invoker of c.
func (c *callChain) next(ctx context.Context, inv *Invocation) (Value, error) {
	if inv.view == nil {
		return Value{}, newInvocationError()
	}
	chains := inv.view.chains()
	return inv.view.core.sendThrough(ctx, inv, chains[slices.Index(chains, c)+1:])
}

// callChains is an immutable list of distinct chains, outermost first. A nil pointer is the empty list.
type callChains []*callChain

func (l *callChains) list() []*callChain {
	if l == nil {
		return nil
	}
	return *l
}

// with returns a list that also has c.
func (l *callChains) with(c *callChain) *callChains {
	if slices.Contains(l.list(), c) {
		return l
	}
	return new(callChains(append(slices.Clip(l.list()), c)))
}

// chains returns the chains of c's node, if it is an in-process client, followed by those of c itself.
func (c *Client) chains() []*callChain {
	var all *callChains
	if node := c.core.node; node != nil && node.Configured() {
		all, _ = node.Options.Outgoing.(*callChains)
	}
	if all == nil {
		return c.call.chains.list()
	}
	for _, chain := range c.call.chains.list() {
		all = all.with(chain)
	}
	return all.list()
}

// mayIntercept reports whether an interceptor may see the next call of c.
func (c *Client) mayIntercept() bool {
	return c.core.intercepted || c.core.lacksOptions() || len(c.chains()) > 0
}

// lacksOptions reports whether the client belongs to the default server, and [Serve] has yet to pass it its options.
func (core *clientCore) lacksOptions() bool { return core.node != nil && !core.node.Configured() }

// enterChains is the Invoker that follows the interceptors of [WithInterceptors].
func (core *clientCore) enterChains(ctx context.Context, inv *Invocation) (Value, error) {
	if inv.view == nil {
		return Value{}, newInvocationError()
	}
	if core.lacksOptions() {
		if err := core.awaitOptions(ctx, inv); err != nil {
			return Value{}, err
		}
	}
	return core.sendThrough(ctx, inv, inv.view.chains())
}

// awaitOptions returns nil once the node's interceptors are known. Only a call with [WaitForRoute] waits for that.
// The call's own faults take precedence, as they do on a node that is serving.
func (core *clientCore) awaitOptions(ctx context.Context, inv *Invocation) error {
	wait := inv.view.call.wait
	if inv.Request != nil {
		request, _, err := inv.Request.encode(inv.view, inv.Locs, new(graphBuffer))
		if err != nil {
			return err
		}
		wait = wait || request.WaitForRoute
	}
	if ctx.Err() != nil {
		return exportError(rpcerr.FromContext(ctx, rpcerr.ExecutedNo))
	}
	return rpcerr.Export(engine.AwaitServe(ctx, core.node, wait))
}

// sendThrough passes inv to the first of the remaining chains, or sends it if none remains.
func (core *clientCore) sendThrough(ctx context.Context, inv *Invocation, remaining []*callChain) (Value, error) {
	if len(remaining) > 0 {
		return remaining[0].invoke(ctx, inv)
	}
	return core.send(ctx, inv)
}

func newInvocationError() *Error {
	return newError(Internal, ExecutedNo, "an interceptor created a new Invocation: pass the original or a copy to the next Invoker")
}
