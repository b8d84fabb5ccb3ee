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

	// minTreeLimit leaves room for the deepest recursion, whatever the memory limit.
	minTreeLimit = 4096

	// smallTree is the size below which a tree is ordinary load, and only admission control applies.
	smallTree = 64

	// stopLinger is how long a node remembers a stopped tree after its last call here has returned. Calls further out,
	// which may run on other nodes, would otherwise start the cycle again.
	stopLinger = time.Second
)

// callTrees bounds the trees of nested calls on one node. A cycle that branches fills the memory long before it is deep,
// or else visits exponentially many calls. So a tree that reaches a limit is stopped: all its further requests fail,
// except those of the outermost call, and it unwinds in linear time.
//
// Only the inner calls of a tree count: those that are nested and have made a request themselves. Most functions that
// call others have none, and never take the lock. The zero value is ready for concurrent use.
type callTrees struct {
	stopped atomic.Int32 // trees with a failure

	mu    sync.Mutex
	trees map[uint32]*callTree // by wire.Nesting.Tree
	size  int64                // of all trees
}

// A callTree is the part of a tree that runs on this node.
type callTree struct {
	size     int64         // the sum of Scope.weight
	failure  *rpcerr.Error // nil unless the tree is stopped
	expiring bool          // a timer will call expire
}

// add counts an inner call whose requests have the nesting n, and stops its tree if that is too large.
func (t *callTrees) add(n *wire.Nesting, weight int64, cfg *config.Config) {
	treeLimit := max(cfg.MaxInFlightBytes/callBytes/2, minTreeLimit) // like a client, it may take half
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
	switch {
	case tree.failure != nil:
	case tree.size > treeLimit:
		t.stopLocked(n.Tree, rpcerr.LimitError(rpcerr.LimitNestedCalls, treeLimit, rpcerr.ExecutedNo,
			"nested calls of %s exceed the limit of %d that may wait on one node; check for a cycle, or raise Config.MaxInFlightBytes",
			n.Functions(), treeLimit))
	case t.size > nodeLimit && tree.size >= max(smallTree, t.size/int64(len(t.trees))):
		t.stopLocked(n.Tree, rpcerr.InFlightError("in_flight_bytes", cfg.MaxInFlightBytes,
			"bytes held by this node, in nested calls of "+n.Functions()+" and others"))
	}
}

// remove undoes add.
func (t *callTrees) remove(id uint32, weight int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	tree := t.trees[id]
	tree.size -= weight
	t.size -= weight
	switch {
	case tree.size > 0:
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

// stop makes the further requests of a tree fail, if it has calls on this node. The first failure stays.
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
