package invoke

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// callBytes approximates the memory of a call that waits for nested calls, which is mostly goroutine stacks.
	callBytes = 32 << 10

	// minTreeLimit is the lowest limit on a tree's size. It allows the deepest legal recursion, whatever the memory
	// limit.
	minTreeLimit = 4096

	// smallTree is the size below which a tree is ordinary load, and only admission control applies.
	smallTree = 64

	// stopLinger is how long a node remembers a stopped tree after its last call here has returned. Calls further out,
	// which may run on other nodes, would otherwise start the cycle again.
	stopLinger = time.Second
)

// callTrees limits the trees of nested calls on one node. A tree consists of all calls below one outermost call.
//
// A depth limit alone is not enough. A cycle that branches fills the memory long before it is deep, or else makes
// exponentially many calls. So a tree that reaches a limit is stopped: its further requests to this node fail, except
// for the requests of the outermost call, and the tree unwinds in linear time. Stopping does not cancel running calls.
//
// Only inner calls count, which are nested calls that have made a request themselves. Most trees have no inner calls,
// and never take the lock. The zero value is ready for concurrent use.
type callTrees struct {
	// stopped counts the stopped trees. While it is 0, the failure method needs no lock.
	stopped atomic.Int32

	mu sync.Mutex
	// trees is keyed by wire.Nesting.Tree.
	trees map[uint32]*callTree
	// size is the total size of all trees.
	size int64
}

// A callTree is the part of a tree that runs on this node.
type callTree struct {
	// size is the number of the tree's requests on this node: the sum of Scope.weight over its inner calls.
	size int64
	// failure is the error that stopped the tree, or nil.
	failure *rpcerr.Error
	// expiring reports whether a timer will call expire.
	expiring bool
}

// add counts an inner call whose requests have the nesting n. It stops the call's tree in two cases:
//
//   - The tree alone exceeds half of the node's memory limit, which is also the share of one client. Its memory is
//     estimated at callBytes per request.
//   - All trees together exceed the limit, and this tree is neither small nor below the average size.
func (t *callTrees) add(n *wire.Nesting, weight int64, cfg *config.Config) {
	treeLimit := max(cfg.MaxInFlightBytes/callBytes/2, minTreeLimit)
	nodeLimit := 2 * treeLimit
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trees == nil {
		t.trees = make(map[uint32]*callTree)
	}
	tree := t.trees[n.Tree]
	if tree == nil {
		tree = new(callTree)
		t.trees[n.Tree] = tree
	}
	tree.size += weight
	t.size += weight
	if tree.failure != nil {
		return
	}
	switch {
	case tree.size > treeLimit:
		t.stopLocked(n.Tree, rpcerr.LimitError(rpcerr.LimitNestedCalls, treeLimit, rpcerr.ExecutedNo,
			"nested calls of %s exceed the limit of %d that may wait on one node; check for a cycle, or raise Config.MaxInFlightBytes",
			n.Functions(), treeLimit))
	case t.size > nodeLimit && t.isLarge(tree):
		t.stopLocked(n.Tree, rpcerr.InFlightError("in_flight_bytes", cfg.MaxInFlightBytes,
			"bytes held by this node, in nested calls of "+n.Functions()+" and others"))
	}
}

// isLarge reports whether tree is large enough to be stopped when the node is full. The caller holds mu.
func (t *callTrees) isLarge(tree *callTree) bool {
	average := t.size / int64(len(t.trees))
	return tree.size >= max(smallTree, average)
}

// remove undoes add. A tree without calls is forgotten at once, or after stopLinger if it was stopped.
func (t *callTrees) remove(id uint32, weight int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	tree := t.trees[id]
	tree.size -= weight
	t.size -= weight
	if tree.size > 0 {
		return
	}
	switch {
	case tree.failure == nil:
		delete(t.trees, id)
	case !tree.expiring:
		tree.expiring = true
		time.AfterFunc(stopLinger, func() { t.expire(id) })
	}
}

// expire forgets a stopped tree, unless it has calls again.
func (t *callTrees) expire(id uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	tree := t.trees[id]
	if tree.size > 0 {
		tree.expiring = false
		return
	}
	delete(t.trees, id)
	t.stopped.Add(-1)
}

// stop makes the further requests of a tree fail, if it has calls on this node. A tree that is already stopped keeps
// its first failure.
func (t *callTrees) stop(id uint32, failure *rpcerr.Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopLocked(id, failure)
}

func (t *callTrees) stopLocked(id uint32, failure *rpcerr.Error) {
	if tree := t.trees[id]; tree != nil && tree.failure == nil {
		tree.failure = failure
		t.stopped.Add(1)
	}
}

// failure returns the error that stopped a tree, or nil.
func (t *callTrees) failure(id uint32) *rpcerr.Error {
	if t.stopped.Load() == 0 {
		return nil
	}
	return t.get(id).failure
}

// get returns a copy of a tree, which is empty if the node has none with that id.
func (t *callTrees) get(id uint32) callTree {
	t.mu.Lock()
	defer t.mu.Unlock()
	if tree := t.trees[id]; tree != nil {
		return *tree
	}
	return callTree{}
}
