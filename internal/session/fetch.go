package session

import (
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// serveFetch responds to a FETCH for this node, or relays it to the holder.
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

// fetch returns the results of the response to a FETCH.
func (r *pendingRequest) fetch(f *wire.Fetch) ([]wire.Result, error) {
	m := r.session.manager
	from := r.session.peer.RemoteHello().Node
	switch local := f.Node == m.node.ID; {
	case from == "":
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
