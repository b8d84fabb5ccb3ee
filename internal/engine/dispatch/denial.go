package dispatch

import "github.com/mpreg/mpreg/internal/rpcerr"

// This file handles attempts that are denied because of who has sent or forwarded them. If a provider's access file rejects
// only a node that has forwarded the call, the coordinator must still get the call through on another path.

// errNotForwardable has the code of a withdrawn function, so that the coordinator's retry costs no budget.
var errNotForwardable = rpcerr.NoProvider(
	"node no longer provides the function, and may not forward the call to another provider; retry the call")

// handleDenial follows a local attempt that the access file or the entry authorizer has rejected. If only a relay was at
// fault, this node dials the call's coordinator, which may be unable to dial this node.
func (c *call) handleDenial(a *attempt) {
	a.pick.Drop() // a denied caller must not affect the target's health
	if j := c.request.job; rpcerr.IsRelayDenied(a.err) {
		c.request.dispatcher.Cluster.DialBack(j.Origin.Coordinator(j.Request))
	}
}

// handleRelayDenial follows an attempt that this node has forwarded for a coordinator, and that the provider has rejected
// because of its path.
func (c *call) handleRelayDenial(a *attempt) {
	a.pick.Drop() // the denial shows nothing about the target's health
	if choseTargetHere := c.request.job.Request.Node == ""; choseTargetHere {
		a.err = errNotForwardable
	}
}
