package worker

import (
	"time"

	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
)

// maxMismatches is how many attempts a call gets beyond [route.MaxAttempts] because workers reject its arguments.
// During an upgrade, workers may have different versions of a function. Their declared types are not binding, so the
// only way to find a worker that accepts the arguments is to try.
const maxMismatches = 12

// A history summarizes the failed attempts of a call at the workers of one group. It decides whether the call may be
// retried, and which error the caller gets.
type history struct {
	call       *callState
	idempotent bool // all members' offers were idempotent when the call was routed

	tried        []*Worker // the workers of the failed attempts, which retries exclude
	mismatches   int       // the number of workers that rejected the arguments
	retries      route.Retries
	failure      *rpcerr.Error // the error to report; nil until an attempt has failed
	crashedStart time.Time     // the start of the attempt whose worker crashed; zero if no worker has
}

// add records a failed attempt in the slot s, and reports whether another attempt may follow. The caller checks the
// retry budget and the context.
func (h *history) add(s *slot, start time.Time, outcome verdict.Verdict, err *rpcerr.Error) bool {
	h.retries.Add(outcome)
	if rpcerr.CrashesOf(err) > 0 {
		if h.suspected() { // a second crash makes the call the likely cause
			h.failure = rpcerr.FatalCallError()
			return false
		}
		h.crashedStart = start
	}
	h.tried = append(h.tried, s.member.worker)
	// Keep the earlier error, unless it was only an argument mismatch or the new attempt may have run the function.
	// An attempt that did not start must not hide that an earlier attempt may have.
	if h.failure == nil || verdict.Of(h.failure) == verdict.Mismatched || err.Executed != rpcerr.ExecutedNo {
		h.failure = err
	}
	if outcome == verdict.Mismatched {
		h.mismatches++
	}
	lost := outcome == verdict.Lost // the attempt got no response, so the function may have run
	switch {
	case lost && !s.offer.Idempotent:
		h.failure = notIdempotent(err)
		return false
	case h.call.emitted:
		// A retry would repeat stream items that the caller has received.
		return false
	case len(h.tried) >= route.MaxAttempts+min(h.mismatches, maxMismatches):
		return false
	case h.call.Crashes.Hedged && h.suspected():
		// A call may crash two workers in all, and the concurrent attempt of a hedged call may crash the second.
		return false
	}
	safeToRepeat := lost && h.idempotent
	return outcome == verdict.Mismatched || rpcerr.Retryable(err) || safeToRepeat
}

// suspected reports whether a worker has crashed while running the call, on this node or another.
func (h *history) suspected() bool { return h.call.Crashes.Count > 0 || !h.crashedStart.IsZero() }

// mayHaveRun reports whether the function may have run, here or on another node.
func (h *history) mayHaveRun() bool {
	return h.call.MayHaveRun || (h.failure != nil && h.failure.Executed == rpcerr.ExecutedMaybe)
}

// error returns the call's error. If the call's outcome is unknown, the error reports an earlier crash even when the
// last attempt failed for another reason. Otherwise a retry on another node would count crashes from zero again.
func (h *history) error() *rpcerr.Error {
	crashedHere := !h.crashedStart.IsZero()
	if crashedHere && h.failure.Executed == rpcerr.ExecutedMaybe && rpcerr.CrashesOf(h.failure) == 0 {
		return h.failure.WithCrashes(1)
	}
	return h.failure
}

// notIdempotent marks e so that the routing node does not retry. That node's catalog may date from
// when all members were idempotent.
func notIdempotent(e *rpcerr.Error) *rpcerr.Error {
	return e.WithDetail(rpcerr.DetailIdempotent, false)
}
