package balancer

import (
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// While a supervisor restarts a worker process, the worker's functions are missing but expected back. This file
// recognizes that case, so that a call can wait for the new worker (see wait.go), or fail with a temporary error.

// RestartingSince returns when a restarting worker that could run the call exited, or the zero time if there is no such
// worker. Of several exits, it returns the latest.
func (p *Picker) RestartingSince(q *Query) time.Time {
	node := q.node
	if q.Hops > 0 { // for a forwarded call only local workers count; the coordinator considers the other nodes
		node = p.node.ID
	}
	return p.cluster.Departures.RestartingSince(q.Function, node, q.Locs)
}

// ExplainRestart returns err, the error of a call that has no target left, with a mark if a worker that could run the
// call is restarting. An error that the
// function itself has returned, or that is not about a missing provider, stays unchanged.
func (p *Picker) ExplainRestart(q *Query, err error) error {
	e := rpcerr.From(err)
	missing := e.Code == rpcerr.NotFound || e.Code == rpcerr.Unavailable
	if !missing || e.Executed == rpcerr.ExecutedYes || p.RestartingSince(q).IsZero() {
		return err
	}
	e = e.WithDetail(rpcerr.DetailRestarting, true)
	if e.LacksProvider() || e.Code == rpcerr.NotFound {
		delete(e.Details, rpcerr.DetailNoProvider) // the function is expected back
		e.Code = rpcerr.Unavailable
		e.Message = registry.RestartingError(q.Function, q.Locs).Message
	}
	return e
}
