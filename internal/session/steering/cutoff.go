package steering

import (
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// minStay is how long a client stays on a node in trouble, if it may have tried the others already.
	minStay = 10 * time.Second

	// maxBalancerVisits is how often in a row a client with one URL is turned away. It makes three attempts at a call.
	maxBalancerVisits = 2
)

// hasChoice reports whether the client may have a node left to try.
func (c *Client) hasChoice() bool {
	switch {
	case c.direct:
		return false
	case !c.fallback:
		return true
	case !c.mobile:
		return time.Since(c.opened) >= minStay
	case c.mobility.Condition != "": // it has come here for a function, and may need another that no node has
		return false
	case c.mobility.URLs == 1:
		return c.mobility.Visits < maxBalancerVisits
	}
	return c.mobility.Visits == 0
}

// turnAway returns the rejection of a request that a cut-off node should leave to another, or nil.
func (c *Client) turnAway(r *wire.Request, link Link) *rpcerr.Error {
	if !c.hasChoice() || !c.director.needsOthers(r, c.mobile || link.Framed()) {
		return nil
	}
	e := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "node is not connected to its cluster; retry on another node").
		WithDetail(rpcerr.DetailJoining, true)
	link.Dismiss(e)
	return e
}

// needsOthers reports whether r needs a node that this one may be cut off from. Unless the client is known to resend a
// rejected request, only one that is bound to fail counts.
func (d *Director) needsOthers(r *wire.Request, resends bool) bool {
	if r.Fetch != nil || r.WaitForRoute && !resends || r.Node == d.node.ID || r.Node == d.node.Name() {
		return false
	}
	isolated := d.cluster.Isolated()
	return slices.ContainsFunc(r.Commands, func(cmd wire.Command) bool {
		switch {
		case cmd.HasShards(), cmd.Function == "mpreg.providers": // as for CallAll
			return resends
		case !resends && cmd.Options != nil && (cmd.FansOut() || cmd.Options.Optional != nil):
			return false
		case r.Node != "":
			m := d.cluster.Find(r.Node)
			return isolated || m != nil && d.cluster.StateOf(m.ID) != gossip.Alive
		}
		// Unless the node is isolated, a function that never had a provider is mistyped.
		return !d.engine.CanRun(cmd.Function, cmd.Locs) && (isolated || d.cluster.Departures.HadProvider(cmd.Function))
	})
}

// lacking returns what another node needs to do better on r, or nil if no unreachable node can be the cause of its outcome.
// That is the response, or else the error e.
func (d *Director) lacking(r *wire.Request, response *wire.Response, e *rpcerr.Error) *condition {
	if e == nil {
		if len(response.LeftOut) > 0 && d.cluster.CutOff() {
			return new(condition)
		}
		return nil
	}
	unreached := e.Code == rpcerr.Unavailable || e.Code == rpcerr.DeadlineExceeded ||
		e.Details[rpcerr.DetailJoining] != nil || e.Details[rpcerr.DetailLost] != nil
	if i := slices.IndexFunc(r.Commands, func(cmd wire.Command) bool { return cmd.Name == e.Command }); unreached && i >= 0 {
		if cmd := &r.Commands[i]; fitsCondition(cmd.Locs) && !d.engine.CanRun(cmd.Function, cmd.Locs) {
			return &condition{Function: strings.Clone(cmd.Function), At: cloneAll(cmd.Locs)}
		}
	}
	if (unreached || e.Details[rpcerr.DetailCause] != nil) && d.cluster.CutOff() { // the latter from a nested call
		return new(condition)
	}
	return nil
}
