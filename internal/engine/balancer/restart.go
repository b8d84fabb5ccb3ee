package balancer

import (
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// RestartingSince returns the latest exit of a restarting worker that could run the call, or the zero time.
func (p *Picker) RestartingSince(q *Query) time.Time {
	node := q.node
	if q.Hops > 0 { // the coordinator knows about the other nodes
		node = p.node.ID
	}
	return p.cluster.Departures.RestartingSince(q.Function, node, q.Locs)
}

// ExplainRestart returns the error of a call that has no target left, which says so if a worker for it is restarting.
func (p *Picker) ExplainRestart(q *Query, err error) error {
	e := rpcerr.From(err)
	missing := e.Code == rpcerr.NotFound || e.Code == rpcerr.Unavailable
	if !missing || e.Executed == rpcerr.ExecutedYes || p.RestartingSince(q).IsZero() {
		return err
	}
	e = e.WithDetail(rpcerr.DetailRestarting, true)
	if e.Code == rpcerr.NotFound {
		e.Code = rpcerr.Unavailable
		e.Message = registry.RestartingError(q.Function, q.Locs).Message
	}
	return e
}
