package worker

import (
	"math"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// blame decides which calls a worker's crash counts against, and returns the error of each call by its ID. A call fails
// for good once [rpcerr.MaxCrashes] crashes have counted against it. lost is the error for a plain disconnect, which
// counts no crash. blame must run before any of the calls is finished.
//
// An outermost call and the calls nested in it form a tree, in which the outermost call has depth 0. A call is waiting
// if it has a nested call in progress. A culprit is a call that was not waiting and has been through a crash before,
// which makes it the likely cause. The rules are:
//
//   - Without a culprit, the cause is unknown, so the crash counts against every call.
//   - The crash always counts against a call that was not waiting.
//   - A waiting call with a culprit deeper in its own tree fails for good, because its retry would repeat the culprit.
//   - Any other waiting call is a bystander, and the crash does not count against it.
//
// blame also marks a call as orphaned if a waiting call above it in its tree was lost too; see orphanWait.
func blame(calls map[string]pendingCall, lost *rpcerr.Error) map[string]*rpcerr.Error {
	waiting := make(map[string]bool, len(calls))
	shallowestWaiter := make(map[uint32]int) // each tree's least depth of a waiting call
	deepestCulprit := make(map[uint32]int)   // each tree's greatest depth of a culprit
	for id, c := range calls {
		lineage := c.state.lineage()
		waiting[id] = c.state.awaitsNested()
		switch {
		case waiting[id]:
			shallowestWaiter[lineage.Tree] = min(lineage.Depth, depthOf(shallowestWaiter, lineage.Tree))
		case c.crashes > 0:
			deepestCulprit[lineage.Tree] = max(lineage.Depth, deepestCulprit[lineage.Tree])
		}
	}

	// The error reports only this crash. history.add combines it with the call's earlier ones.
	blamed := lost.WithCrashes(1)
	errs := make(map[string]*rpcerr.Error, len(calls))
	for id, c := range calls {
		lineage := c.state.lineage()
		c.state.orphaned.Store(depthOf(shallowestWaiter, lineage.Tree) < lineage.Depth)
		switch {
		case !waiting[id] || len(deepestCulprit) == 0:
			errs[id] = blamed
		case deepestCulprit[lineage.Tree] > lineage.Depth:
			errs[id] = rpcerr.FatalCallError()
		default:
			errs[id] = lost
		}
	}
	return errs
}

// depthOf returns the depth recorded for a tree. Without a record it returns math.MaxInt, which is deeper than any
// call.
func depthOf(depths map[uint32]int, tree uint32) int {
	if depth, ok := depths[tree]; ok {
		return depth
	}
	return math.MaxInt
}
