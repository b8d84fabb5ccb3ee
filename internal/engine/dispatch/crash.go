package dispatch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// This file keeps a call that crashes its worker from being retried until all workers are down. A command fails for
// good once [rpcerr.MaxCrashes] workers have crashed during its attempts. The coordinator adds up the crashes that
// failed attempts report. The count has to reach everything that can repeat the command:
//
//   - Each attempt carries the count, because the worker's node retries too.
//   - The count belongs to the request, because a graph may dispatch the command again.
//   - The count briefly outlasts the request, because an idempotent client sends it again; see failed_requests.go.
//   - A nested request starts from the count of its parent call, because a retry of the parent repeats it.

// crashCounts holds the crash count of each command and fan-out element of a request. It is safe for concurrent use.
type crashCounts struct {
	byName atomic.Pointer[sync.Map] // maps a name to an int; nil until a worker has crashed
	kept   atomic.Bool              // Request.expectRetry has saved the counts for the client's retry
}

func (c *crashCounts) any() bool { return c.byName.Load() != nil }

func (c *crashCounts) of(command string) int {
	counts := c.byName.Load()
	if counts == nil {
		return 0
	}
	value, _ := counts.Load(command)
	n, _ := value.(int)
	return n
}

// add adds n crashes to the count of a command. The update is not atomic, so only the command's own task may call add.
func (c *crashCounts) add(command string, n int) {
	n += c.of(command)
	c.byName.CompareAndSwap(nil, new(sync.Map))
	c.byName.Load().Store(command, n)
}

// crashes returns the crash state that is sent with the next attempt of c.
func (c *call) crashes() wire.Crashes {
	r := c.request
	return wire.Crashes{Count: r.crashCount(c.command.Name), Hedged: c.hedged || r.job.Request.Crashes.Hedged}
}

// crashCount returns the total for a command: the crashes that this node has counted, plus the count that arrived with
// the request from its coordinator or parent call.
func (r *Request) crashCount(command string) uint8 {
	return r.job.Request.Crashes.Count + uint8(r.crashes.of(command))
}

// mustStop reports whether c is a hedged attempt that has had a crash. A node that got such an attempt from its
// coordinator must not retry it on another of its workers, because the concurrent attempt may crash a worker too, and
// together they would exceed the limit. mustStop affects only that local retry. The coordinator knows the crashes of
// both attempts, and may still retry.
func (c *call) mustStop() bool {
	crashes := c.crashes()
	return crashes.Hedged && crashes.Count > 0
}

// countCrashes records the crashes during a failed attempt. It returns the command's final error if the command has
// reached the limit, and otherwise nil.
func (c *call) countCrashes(a *attempt) error {
	if n := rpcerr.CrashesOf(a.err); n > 0 {
		c.request.crashes.add(c.command.Name, n)
	}
	if c.crashes().Count < rpcerr.MaxCrashes {
		return nil
	}
	e := rpcerr.From(a.err)
	if rpcerr.CrashesOf(e) == rpcerr.MaxCrashes { // the worker's node has already built the final error
		return e
	}
	return rpcerr.FatalCallError().At(e.Command, e.Function, e.Node)
}

// withCrashes adds to the error of a command the crashes that this node has counted for it.
func (r *Request) withCrashes(command string, e *rpcerr.Error) *rpcerr.Error {
	if n := r.crashes.of(command); n > rpcerr.CrashesOf(e) && e.Executed == rpcerr.ExecutedMaybe {
		return e.WithCrashes(min(n, rpcerr.MaxCrashes))
	}
	return e
}

// expectRetry saves the request's crash counts after cmd has failed with e, so that the client's retry continues from
// them. It does so only if the client may retry, and the retry could reach another worker: a provider is left, or the
// retry would wait for one. duration is how long the last attempt ran. It helps to recognize the retry, whose timeout
// is shorter by at least that much; see failedRequest.mayBeRetriedAs.
func (r *Request) expectRetry(cmd *wire.Command, e *rpcerr.Error, duration time.Duration) {
	if !r.crashes.any() || e.Code != rpcerr.Unavailable || !r.mayBeRetried() {
		return
	}
	retryWaits := r.job.Request.WaitForRoute || rpcerr.IsRestarting(e)
	if !retryWaits && !r.dispatcher.Cluster.Departures.IsProvided(cmd.Function, cmd.Locs) {
		return
	}
	if already := r.crashes.kept.Swap(true); !already {
		r.dispatcher.failed.add(r.job, r.crashes.byName.Load(), duration)
	}
}

// inheritCrashes restores the counts that expectRetry has saved, if the request looks like a client's retry.
func (r *Request) inheritCrashes() {
	if r.dispatcher.failed.count.Load() > 0 && r.mayBeRetried() {
		r.crashes.byName.Store(r.dispatcher.failed.take(r.job))
	}
}

// mayBeRetried reports whether the request comes directly from a client that may send it again. A request that arrives
// with a crash count does not qualify: its next crash reaches the limit, and that error is not retried.
func (r *Request) mayBeRetried() bool {
	return !r.hints.SentOnce && r.job.Origin.Node == "" && r.job.Request.Crashes.Count == 0
}
