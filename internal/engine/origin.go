package engine

import (
	"context"
	"maps"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/wire"
)

// anonymous is the identity of callers that have none.
var anonymous = new(hook.Identity)

// Origin describes the sender of a request. Its fields are read-only.
type Origin struct {
	Peer     string         // the remote address; empty for an in-process request
	Node     string         // the id of the node that forwarded the request; empty if a client sent it
	Identity *hook.Identity // shared between requests
	Hops     uint8          // how many nodes have forwarded the request

	caller *wire.Caller     // Identity as forwarded requests carry it; may be nil
	self   bool             // the node sent it on its own behalf
	nested bool             // a function that runs on this node sent it
	entry  bool             // a client or worker sent it to this node
	Quota  *admission.Quota // may be nil
}

// ClientOrigin returns the origin of a request from a client or worker.
func ClientOrigin(peer string, identity *hook.Identity, quota *admission.Quota) Origin {
	return Origin{Peer: peer, Identity: identity, entry: true, Quota: quota}
}

// WithCaller returns o with its identity already encoded for other nodes.
func (o Origin) WithCaller(c *wire.Caller) Origin {
	o.caller = c
	return o
}

// NodeOrigin returns the origin of a request that another node forwarded. Nodes are trusted to name
// the caller; a node's own requests are anonymous.
func NodeOrigin(peer, node string, r *wire.Request) Origin {
	o := Origin{Peer: peer, Node: node, Hops: r.Hops, Identity: anonymous, caller: r.Caller}
	if r.Caller != nil && (r.Caller.Name != "" || len(r.Caller.Claims) > 0) {
		o.Identity = &hook.Identity{Name: r.Caller.Name, Claims: r.Caller.Claims}
	}
	return o
}

// Nest makes r a nested request of the call that the context parent belongs to. It inherits that
// call's identity, quota and headers; headers of its own take precedence.
func (o *Origin) Nest(parent context.Context, r *wire.Request) {
	s := scopeOf(parent)
	o.nested, o.self, o.Identity, o.Quota = true, s.origin.self, s.origin.Identity, s.origin.Quota
	o.caller = s.origin.caller
	o.entry = o.entry && !o.self // the entry authorizer does not apply to the node's own calls
	if len(s.headers) > 0 {
		headers := maps.Clone(s.headers)
		maps.Copy(headers, r.Headers)
		r.Headers = headers
	}
}
