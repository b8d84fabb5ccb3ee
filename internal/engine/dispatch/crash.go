package dispatch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A command may cost [rpcerr.MaxCrashes] workers. Its coordinator adds up the crashes that failed attempts report, and each
// attempt carries the sum, because the worker's node retries too. The sum outlasts a dispatch, for a graph may repeat that,
// and even the request, which an idempotent client sends again. A nested request starts from the sum of its parent call, whose
// retry repeats it.

// crashCounts holds the sums of a request by the names of its commands and elements. It is safe for concurrent use.
type crashCounts struct {
	byName atomic.Pointer[sync.Map] // of int; nil until a worker has crashed
	kept   atomic.Bool              // see Request.expectRetry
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

// add adds to the sum of a command. Only the command's own task may call it.
func (c *crashCounts) add(command string, n int) {
	n += c.of(command)
	c.byName.CompareAndSwap(nil, new(sync.Map))
	c.byName.Load().Store(command, n)
}

// crashes returns what the next attempt of c has to know about the others.
func (c *call) crashes() wire.Crashes {
	r := c.request
	return wire.Crashes{Count: r.crashCount(c.command.Name), Hedged: c.hedged || r.job.Request.Crashes.Hedged}
}

// crashCount returns the sum of a command, with the count that the request has from its coordinator or its parent call.
func (r *Request) crashCount(command string) uint8 {
	return r.job.Request.Crashes.Count + uint8(r.crashes.of(command))
}

// mustStop reports whether c is a forwarded hedged attempt that has had its crash.
func (c *call) mustStop() bool {
	crashes := c.crashes()
	return crashes.Hedged && crashes.Count > 0
}

// countCrashes records the crashes during a failed attempt. It returns the command's error if they were the last that it may
// cost, and otherwise nil.
func (c *call) countCrashes(a *attempt) error {
	if n := rpcerr.CrashesOf(a.err); n > 0 {
		c.request.crashes.add(c.command.Name, n)
	}
	if c.crashes().Count < rpcerr.MaxCrashes {
		return nil
	}
	e := rpcerr.From(a.err)
	if rpcerr.CrashesOf(e) == rpcerr.MaxCrashes { // the worker's node has said so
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

// expectRetry keeps the sums of a request whose command fails with e, if its client may send it again and that could
// reach another worker. took is the duration of its last attempt.
func (r *Request) expectRetry(cmd *wire.Command, e *rpcerr.Error, took time.Duration) {
	if !r.crashes.any() || e.Code != rpcerr.Unavailable || !r.mayBeRetried() {
		return
	}
	waits := r.job.Request.WaitForRoute || rpcerr.IsRestarting(e)
	if !waits && !r.dispatcher.Cluster.Departures.IsProvided(cmd.Function, cmd.Locs) {
		return
	}
	if already := r.crashes.kept.Swap(true); !already {
		r.dispatcher.failed.add(r.job, r.crashes.byName.Load(), took)
	}
}

// inheritCrashes gives a request that is sent again the sums of its previous attempt.
func (r *Request) inheritCrashes() {
	if r.dispatcher.failed.count.Load() > 0 && r.mayBeRetried() {
		r.crashes.byName.Store(r.dispatcher.failed.take(r.job))
	}
}

// mayBeRetried reports whether sums are kept for the request's client. One that has a count of its own fails with its first
// crash, and is not sent again.
func (r *Request) mayBeRetried() bool {
	return !r.hints.SentOnce && r.job.Origin.Node == "" && r.job.Request.Crashes.Count == 0
}
