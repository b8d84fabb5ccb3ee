package worker

import (
	"time"

	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
)

// maxMismatches workers beyond [route.MaxAttempts] may reject a call's arguments. Their declarations are not binding, so
// during an upgrade only trying finds one that accepts them.
const maxMismatches = 12

// A history summarizes the failed attempts of a call at the workers of one group.
type history struct {
	call       *callState
	idempotent bool // the group's offer

	tried      []*Worker
	mismatches int
	retries    route.Retries
	failure    *rpcerr.Error // nil before the first attempt has failed
	crashed    time.Time     // the start of the attempt whose worker crashed; zero if none has
}

// add records a failed attempt in the slot s, and reports whether another may follow.
func (h *history) add(s *slot, start time.Time, outcome verdict.Verdict, err *rpcerr.Error) bool {
	h.retries.Add(outcome)
	if rpcerr.CrashesOf(err) > 0 {
		if h.suspected() {
			h.failure = rpcerr.FatalCallError()
			return false
		}
		h.crashed = start
	}
	h.tried = append(h.tried, s.member.worker)
	if h.failure == nil || verdict.Of(h.failure) == verdict.Mismatched || err.Executed != rpcerr.ExecutedNo {
		h.failure = err
	}
	if outcome == verdict.Mismatched {
		h.mismatches++
	}
	switch {
	case outcome == verdict.Lost && !s.offer.Idempotent:
		h.failure = notIdempotent(err)
		return false
	case h.call.emitted, len(h.tried) >= route.MaxAttempts+min(h.mismatches, maxMismatches):
		return false
	case h.call.Crashes.Hedged && h.suspected(): // the other attempt may cost the second worker
		return false
	}
	return outcome == verdict.Mismatched || rpcerr.Retryable(err) || outcome == verdict.Lost && h.idempotent
}

// suspected reports whether the call has had a crash, here or on another node.
func (h *history) suspected() bool { return h.call.Crashes.Count > 0 || !h.crashed.IsZero() }

// mayHaveRun reports whether the function may have run, here or on another node.
func (h *history) mayHaveRun() bool {
	return h.call.MayHaveRun || h.failure != nil && h.failure.Executed == rpcerr.ExecutedMaybe
}

// error returns the call's error. It reports a crash even if a later attempt has failed for another reason.
func (h *history) error() *rpcerr.Error {
	if !h.crashed.IsZero() && h.failure.Executed == rpcerr.ExecutedMaybe && rpcerr.CrashesOf(h.failure) == 0 {
		return h.failure.WithCrashes(1)
	}
	return h.failure
}

// notIdempotent marks e so that the routing node does not retry. That node's catalog may date from
// when all members were idempotent.
func notIdempotent(e *rpcerr.Error) *rpcerr.Error {
	return e.WithDetail(rpcerr.DetailIdempotent, false)
}
