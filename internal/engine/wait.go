package engine

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// minAwait and maxAwait bound the pauses after which a call that waits for a route is tried
// again although no offer has changed: a node may be within reach by then. Each pause is
// twice as long as the one before, and varies at random.
const (
	minAwait = 250 * time.Millisecond
	maxAwait = 2 * time.Second
)

// Await is run for a command that may wait: until ctx ends, it waits for a node that can run
// the command.
func (eng *Engine) Await(ctx context.Context, call *Call, q Query) (codec.Value, error) {
	v, err := eng.attempts(ctx, call, &q)
	if !awaitable(err) {
		return v, err
	}
	cmd := call.Command()
	waiting, cancel := withAnswerTime(ctx)
	defer cancel()
	var drains <-chan struct{} // stays nil if the call can't wait at another node
	if call.Job.Movable() {
		drains = eng.Self.Entered(nodestate.DrainAnnounced)
	}
	a, pause := &eng.cluster.Routes.Waiters, minAwait
	anyNode := q.Node != "" || eng.Own.IsBuiltin(q.Function)
	a.Add(q.Function, anyNode)
	defer a.Remove(q.Function, anyNode)
	for {
		change := a.Next(q.Function) // before the attempt: a change meanwhile must not be missed
		if v, err = eng.attempts(ctx, call, &q); !awaitable(err) {
			return v, err
		}
		missing := rpcerr.From(err).At(cmd.Name, cmd.Function, "")
		if !call.Job.Waits(missing) {
			return codec.Value{}, WaitError(waiting, missing)
		}
		// Time is waited for only if a node can't be reached now, or has said itself that it lacks the
		// function. That node may have the function again before others hear of a change. Of all else
		// that is missing, change tells when it comes.
		var again <-chan time.Time
		var timer *time.Timer
		if missing.Code == rpcerr.Unavailable || missing.Details[wire.DetailHop] != nil {
			timer = time.NewTimer(pause/2 + rand.N(pause))
			again = timer.C
		}
		select {
		case <-change:
		case <-again:
			pause = min(2*pause, maxAwait)
		case <-waiting.Done():
		case <-drains:
		}
		if timer != nil {
			timer.Stop()
		}
		// The order matters. If the time is up, goesOn is not called: the job keeps
		// missing, for the answer that another goroutine may give. Else goesOn ends the
		// call if the caller was already told that it did not start.
		if waiting.Err() != nil || !call.Job.GoesOn(missing) {
			return codec.Value{}, WaitError(waiting, missing)
		}
		if drains != nil && eng.Self.Reached(nodestate.DrainAnnounced) {
			return codec.Value{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the node is draining, and the call still waits for a node that can run it: send it to another")
		}
	}
}

// answerTime is how long before its deadline a call stops waiting; it is a tenth of the time
// that is left if that is less. The caller has the same deadline, and would otherwise give up
// just before it is told that the call did not start, and what was missing.
const answerTime = 20 * time.Millisecond

// withAnswerTime returns a context that ends early enough for an answer to reach the caller.
func withAnswerTime(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(answerTime, time.Until(deadline)/10)))
}

// awaitable reports whether a call has failed without a start, because of a node that may
// still come.
func awaitable(err error) bool {
	if err == nil {
		return false
	}
	e := rpcerr.From(err)
	return e.Executed == rpcerr.ExecutedNo && (e.Code == rpcerr.NotFound || e.Code == rpcerr.Unavailable) && e.Details[detailLostResult] == nil
}

// WaitError returns the error of a command whose context ended while it waited for a node
// that could run it. missing says why no node could.
func WaitError(ctx context.Context, missing *rpcerr.Error) *rpcerr.Error {
	e := rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	if rpcerr.HasCause(ctx) {
		e.Message += "; the call waited for a node that could run it: " + missing.Message
	} else {
		e.Message = "no node that could run the call came in time: " + missing.Message
	}
	e.Command, e.Function, e.Details = missing.Command, missing.Function, missing.Details
	return e
}
