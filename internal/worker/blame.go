package worker

import (
	"math"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// blame returns the errors of the calls that a crashed worker has taken with it, by their IDs. None of them may have been
// finished yet. lost is the error of a call whose worker has merely disconnected.
//
// The crash counts against every call, except one that was waiting for a nested call while a suspect ran beside it. That
// suspect takes the blame, and shares it only with its own callers, because their retries would repeat it.
func blame(calls map[string]pendingCall, lost *rpcerr.Error) map[string]*rpcerr.Error {
	waits := make(map[string]bool, len(calls))
	callers := make(map[uint32]int)  // by tree, the least depth of the calls that wait
	culprits := make(map[uint32]int) // by tree, the greatest depth of the suspects that do not
	for u, c := range calls {
		at := c.state.lineage()
		waits[u] = c.state.awaitsNested()
		switch {
		case waits[u]:
			callers[at.Tree] = min(at.Depth, depthOf(callers, at.Tree))
		case c.crashes > 0:
			culprits[at.Tree] = max(at.Depth, culprits[at.Tree])
		}
	}

	counted := lost.WithCrashes(1)
	errs := make(map[string]*rpcerr.Error, len(calls))
	for u, c := range calls {
		at := c.state.lineage()
		c.state.orphaned.Store(depthOf(callers, at.Tree) < at.Depth)
		switch {
		case !waits[u] || len(culprits) == 0:
			errs[u] = counted
		case culprits[at.Tree] > at.Depth:
			errs[u] = rpcerr.FatalCallError()
		default:
			errs[u] = lost
		}
	}
	return errs
}

// depthOf returns the entry of a tree, or the greatest depth if it has none.
func depthOf(depths map[uint32]int, tree uint32) int {
	if depth, ok := depths[tree]; ok {
		return depth
	}
	return math.MaxInt
}
