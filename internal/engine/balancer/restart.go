package balancer

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	// maxRestartWait is how long after the exit of a supervised worker calls wait for its successor. Later calls fail at
	// once, so that a crash loop does not fill the nodes with waiting calls.
	maxRestartWait = 10 * time.Second

	// maxTotalRestartWait limits the wait of one call if further workers exit meanwhile.
	maxTotalRestartWait = 2 * maxRestartWait
)

// RestartingSince returns the latest exit of a restarting worker that could run the call, or the zero time.
func (q *Query) RestartingSince(j *job.Job) time.Time {
	node := q.node
	if q.Hops > 0 { // the coordinator knows about the other nodes
		node = j.Node.ID
	}
	return j.Cluster.Departures.RestartingSince(q.Function, node, q.Locs)
}

// ExplainRestart returns the error of a call that has no target left, which says so if a worker for it is restarting.
func ExplainRestart(j *job.Job, q *Query, err error) error {
	e := rpcerr.From(err)
	missing := e.Code == rpcerr.NotFound || e.Code == rpcerr.Unavailable
	if !missing || e.Executed == rpcerr.ExecutedYes || q.RestartingSince(j).IsZero() {
		return err
	}
	e = e.WithDetail(rpcerr.DetailRestarting, true)
	if e.Code == rpcerr.NotFound {
		e.Code = rpcerr.Unavailable
		e.Message = registry.RestartingError(q.Function, q.Locs).Message
	}
	return e
}

// RestartTimeLeft returns how much longer a command may wait for a worker that exited at the given time. w may be nil.
func (w *Waiter) RestartTimeLeft(exited time.Time) time.Duration {
	if w == nil {
		return maxRestartWait - time.Since(exited)
	}
	if w.watch.ctx.Err() != nil {
		return 0
	}
	return restartTimeLeft(w.started, exited)
}

func restartTimeLeft(waitingSince, exited time.Time) time.Duration {
	return min(maxRestartWait-time.Since(exited), maxTotalRestartWait-time.Since(waitingSince))
}

// WaitForRestart blocks until it is worth routing the command again. An error ends the call. Its deadline causes none,
// so that the caller learns why it found no provider.
func (w *Waiter) WaitForRestart(ctx context.Context, missing *rpcerr.Error) error {
	_, err := w.wait(missing, minBackoff, w.draining) // the end of a restart changes no route
	switch {
	case err == nil:
		return w.checkDraining()
	case ctx.Err() == nil && w.watch.ctx.Err() != nil:
		return missing
	}
	return err
}
