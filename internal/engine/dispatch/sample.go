package dispatch

import (
	"net"
	"unique"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// beginSample decides whether an attempt is sampled. It reads the arguments now, because the function may come to own them.
func (c *call) beginSample(a *attempt) {
	selection := c.request.job.Node.Samples.Select(c.command.Function)
	if !selection.Wanted() || c.request.dispatcher.Offers.IsBuiltin(c.command.Function) {
		return
	}
	a.selection = selection
	a.arguments = observe.Digest{}
	args, kwargs := c.Arguments()
	for _, v := range args {
		a.arguments.Add(v.Bytes())
	}
	for _, v := range kwargs {
		a.arguments.Add(v.Bytes())
	}
}

// endSample records the outcome of a sampled attempt, unless that was canceled or its result has stayed with its provider.
func (c *call) endSample(a *attempt, chained bool) {
	j, selection := c.request.job, a.selection
	a.selection = observe.Selection{}
	if j.Canceled(c.Scope()) || chained || wire.LeaseOf(a.value) != nil {
		return
	}
	var node string
	if a.pick.Target.Local == nil {
		node = c.request.dispatcher.Cluster.NodeName(a.pick.Target.Node.ID)
	}
	var result observe.Digest
	var class string
	if a.err == nil {
		result.Add(a.value.Bytes())
	} else {
		e := rpcerr.From(a.err)
		if isOfRestart(e) {
			return
		}
		class = health.Fingerprint(e.Code.String(), e.Message)
	}
	selection.Add(&observe.Sample{
		Arguments: a.arguments, Result: result, Key: c.query.Key, Error: class, Stream: c.Streams(), Items: c.Items(),
		Node: node, Loc: intern(observe.ShardOf(nil, c.command.Locs, c.command.Sharded)),
		Caller: intern(j.Origin.Identity.Name), Source: intern(c.source()),
	})
}

// isOfRestart reports whether a healthy restart causes errors like e. If they reach callers, the rules for rates apply.
func isOfRestart(e *rpcerr.Error) bool {
	return e.Code == rpcerr.Unavailable && e.Executed == rpcerr.ExecutedNo || nodestate.IsAbandoned(e)
}

// source returns the function or host that has made the call, if this node knows it.
func (c *call) source() string {
	j := c.request.job
	if j.Request.Nesting != nil {
		return j.Request.Nesting.Outermost
	}
	if j.Origin.Node != "" || j.Origin.Peer == "" {
		return ""
	}
	host, _, _ := net.SplitHostPort(j.Origin.Peer)
	return host
}

// intern returns a shared copy of s, which may be part of a large message.
func intern(s string) string { return unique.Make(s).Value() }
