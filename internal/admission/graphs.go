package admission

// Call graphs that were sent in process, or that another node coordinates, have no client on this node. They share one
// quota, in which each caller has its own accounts. So they divide that quota as the functions of one client do, and none
// queues behind another.
//
// A function may hold a reservation while it waits for a nested graph, which must therefore never depend on budget that
// its ancestors can hold. Those are calls of clients, or graphs of a lower depth. So graphs ignore the node's budget, and
// each depth has a reserve for when the shared quota is used up. The reserves halve with each depth, which keeps their sum
// below half of the quota. Depth 0 has none, and instead does not count what the other depths use.

// maxIdleGraphAccounts is maxIdleAccounts for the quota of graphs, which has many callers.
const maxIdleGraphAccounts = 1024

// GraphQuota returns the quota for the results of call graphs whose client has no quota on this node.
func (c *Controller) GraphQuota() *Quota {
	if c.graphs.Load() == nil {
		q := c.NewSharedQuota()
		q.graphs = &graphUsage{byDepth: make(map[int]int64), byFunction: make(map[accountKey]int64)}
		c.graphs.CompareAndSwap(nil, q)
	}
	return c.graphs.Load()
}

// graphUsage holds sums of what the accounts of the graphs' quota have charged. It has no entry with the value 0, and is
// guarded by resultBudget.mu.
type graphUsage struct {
	byDepth    map[int]int64
	byFunction map[accountKey]int64 // the keys have a function and a depth, but no caller
}

func (u *graphUsage) add(key accountKey, size int64) {
	addTo(u.byDepth, key.depth, size)
	addTo(u.byFunction, key.withoutCaller(), size)
}

func addTo[K comparable](sums map[K]int64, key K, size int64) {
	sums[key] += size
	if sums[key] == 0 {
		delete(sums, key)
	}
}

// graphHasBudget is hasBudget for an account of the graphs' quota.
func (a *account) graphHasBudget() bool {
	usage := a.quota.graphs
	ofFunction := usage.byFunction[a.key.withoutCaller()]
	// One call of each function may always run at each depth. A function that does not pass its context on starts a graph
	// at depth 0, which would otherwise deadlock.
	othersRun := ofFunction > a.charged
	if a.calls() == 0 && !othersRun {
		return true
	}
	shared := 2 * a.limit()
	fitsReserve := a.key.depth > 0 && a.leavesHalfOf(shared>>(a.key.depth+1), usage.byDepth[a.key.depth])
	// The callers of one function leave a part to other functions, and its batches leave another part to its other callers.
	part := shared / headroomDivisor
	leavesParts := ofFunction+min(a.charged, part) < shared-part
	used := a.quota.results
	if a.key.depth == 0 {
		used = usage.byDepth[0]
	}
	fitsShared := leavesParts && a.leavesHalfOf(shared, used)
	return fitsReserve || fitsShared
}
