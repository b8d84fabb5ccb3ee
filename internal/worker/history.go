package worker

import (
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	// maxAttempts limits the number of local workers tried for one call.
	maxAttempts = 4

	// maxMismatches more workers may reject a call's arguments. Their declarations are not binding, so
	// during an upgrade only trying finds one that accepts them.
	maxMismatches = 12
)

// A history summarizes the failed attempts of a call at the workers of one group.
type history struct {
	call       *callState
	idempotent bool // the group's offer

	tried      []*Worker
	mismatches int
	failure    *rpcerr.Error // nil before the first attempt has failed
	crashed    time.Time     // the start of the attempt whose worker crashed; zero if none has
}

// add records a failed attempt in the slot s, and reports whether another may follow.
func (h *history) add(s *slot, start time.Time, err *rpcerr.Error) bool {
	if rpcerr.CrashesOf(err) > 0 {
		if h.suspected() {
			h.failure = rpcerr.FatalCallError()
			return false
		}
		h.crashed = start
	}
	h.tried = append(h.tried, s.member.worker)
	if h.failure == nil || isMismatch(h.failure) || err.Executed != rpcerr.ExecutedNo {
		h.failure = err
	}
	if isMismatch(err) {
		h.mismatches++
	}
	switch {
	case rpcerr.IsLost(err) && !s.offer.Idempotent:
		h.failure = notIdempotent(err)
		return false
	case h.call.emitted, len(h.tried) >= maxAttempts+min(h.mismatches, maxMismatches):
		return false
	case h.call.Crashes.Hedged && h.suspected(): // the other attempt may cost the second worker
		return false
	}
	return isMismatch(err) || rpcerr.Retryable(err) || rpcerr.IsLost(err) && h.idempotent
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

// isMismatch reports whether a worker rejected a call's arguments without running the function.
// Retrying it is free, because it does not indicate a worker in trouble.
func isMismatch(e *rpcerr.Error) bool {
	return e.Code == rpcerr.InvalidArgument && e.Executed == rpcerr.ExecutedNo
}

// notIdempotent marks e so that the routing node does not retry. That node's catalog may date from
// when all members were idempotent.
func notIdempotent(e *rpcerr.Error) *rpcerr.Error {
	return e.WithDetail(rpcerr.DetailIdempotent, false)
}
