package steering

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// minStay is how long a client that reports nothing stays on a node that is in trouble already. It may have tried all
	// its other URLs.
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
	e := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "node is not connected to its cluster; retry on another node")
	link.Dismiss(e)
	return e.WithDetail(rpcerr.DetailJoining, true)
}

// needsOthers reports whether r needs a node that this one may be cut off from. Unless the client is known to resend a
// rejected request, only one that is bound to fail counts.
func (d *Director) needsOthers(r *wire.Request, resends bool) bool {
	if r.Fetch != nil || r.WaitForRoute && !resends {
		return false
	}
	isolated := d.cluster.Isolated()
	if r.Node != "" {
		return isolated && r.Node != d.node.ID && r.Node != d.node.Name()
	}
	departures := d.cluster.Departures
	return slices.ContainsFunc(r.Commands, func(cmd wire.Command) bool {
		switch {
		case !resends && cmd.Options != nil && (cmd.FansOut() || cmd.Options.Optional != nil):
			return false
		case isolated:
			local, _ := d.offers.Match(cmd.Function, cmd.Locs)
			return local == nil || cmd.HasShards()
		}
		return departures.HadProvider(cmd.Function) && !departures.IsProvided(cmd.Function, cmd.Locs) // a mistyped name had none
	})
}

// missesOthers reports whether a response, or else the error e, may be due to nodes that are out of reach, for example through a nested call.
func missesOthers(response *wire.Response, e *rpcerr.Error) bool {
	if e == nil {
		return len(response.LeftOut) > 0
	}
	unreached := e.Code == rpcerr.Unavailable || e.Code == rpcerr.DeadlineExceeded
	return unreached || e.Details[rpcerr.DetailCause] != nil || e.Details[rpcerr.DetailJoining] != nil || e.Details[rpcerr.DetailLost] != nil
}
