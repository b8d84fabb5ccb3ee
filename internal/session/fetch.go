package session

import (
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A large intermediate result stays on the node that computed it, the holder, under a lease. Other nodes send a
// FETCH to read the result or, if Fetch.Update is set, to update leases. Fetch.Node names the holder. Any other
// node that receives the FETCH relays it.

// serveFetch executes a FETCH and sends the response. An internal error is reported as Unavailable and not
// executed.
func (r *pendingRequest) serveFetch(f *wire.Fetch) {
	results, err := r.fetch(f)
	if err == nil {
		r.sendResponse(&wire.Response{U: r.key.u, Results: results}, r.releaseSlot, nil)
		return
	}
	e := rpcerr.From(err)
	if e.Code == rpcerr.Internal {
		e = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "%w", err)
	}
	r.fail(e, r.releaseSlot)
}

// fetch executes or relays a FETCH. It returns the leased value as the only result. There are no results for a
// lease update, or if the holder does not have the value.
func (r *pendingRequest) fetch(f *wire.Fetch) ([]wire.Result, error) {
	m := r.session.manager
	from := r.session.peer.RemoteHello().Node
	local := f.Node == m.node.ID
	switch {
	case from == "": // the peer is a client
		return nil, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "only nodes may fetch leased results")
	case !local && r.hops > cluster.MaxRelays:
		return nil, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"fetch of a leased result was relayed too many times (%d hops)", r.hops)
	case f.Update != nil && local:
		m.results.Apply(f.Update)
		return nil, nil
	case f.Update != nil:
		return nil, m.cluster.Leases.SendUpdate(&r.requestContext, f.Node, f.Update, &route.Query{From: from, Hops: r.hops})
	}
	v, found, err := m.engine.Fetch(&r.requestContext, f, r.hops)
	if err != nil || !found {
		return nil, err
	}
	return []wire.Result{{Value: v}}, nil
}
