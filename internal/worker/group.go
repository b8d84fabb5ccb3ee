package worker

import (
	"cmp"
	"container/list"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Bounds of what workers offer. The node tells every node of the cluster all of it.
const (
	maxWorkerOffers = 1 << 10 // of one worker
	maxWorkerGroups = 1 << 13 // of all workers of the node
	maxOfferBytes   = 8 << 20 // of all workers of the node
)

// maxWorkerAttempts bounds how many workers of a node are tried for one call.
const maxWorkerAttempts = 4

// group is the workers that offer a function with the same locs. They share its
// calls. The node offers the function as long as the group has a worker.
type group struct {
	name string
	locs []string // sorted

	retries *route.RetryBudget // for all calls of the node
	counts  *observe.Counters

	// size is that of the largest offer that the group has had. The room for it is kept,
	// so that a worker can make the same offer again. Guarded by the pool's mu.
	size int64

	mu      sync.Mutex
	members []*groupMember
	waiting list.List // of *waitingCall, in the order in which they came
	next    int       // the member at which the next search begins, so that workers with equally many calls take turns
}

// groupMember is a worker in a group.
type groupMember struct {
	worker  *Worker
	offer   workerOffer
	running int // calls without those that were given up, which may run on; guarded by the group's mu
}

// run runs a call at the worker that runs the fewest calls. If the call certainly did not
// start there, run tries another worker. If the call may have started, run does so only if
// both workers promise that the function may run twice.
func (c *group) run(ctx context.Context, call *callState, idempotent bool) (codec.Value, *rpcerr.Error) {
	if call.Forwarded {
		c.retries.Deposit() // the router of this node has done so for the calls that begin here
	}
	var failure *rpcerr.Error
	var tried []*Worker

	for range maxWorkerAttempts {
		at := c.choose(ctx, slotRequest{tried, call.MayHaveRun || failure != nil && failure.Executed == rpcerr.ExecutedMaybe}, c.counts)
		if at.refusal != nil {
			failure = cmp.Or(failure, at.refusal)
			break
		}
		if failure != nil && !c.retries.Withdraw() {
			c.leave(at.member)
			failure = rpcerr.NodeBudgetExhausted(failure)
			break
		}
		if failure != nil {
			c.counts.Add(observe.Retries, 1)
		}
		v, err := at.member.worker.call(ctx, at.offer, call)
		c.leave(at.member)
		if err == nil {
			return v, nil
		}
		tried = append(tried, at.member.worker)
		if failure == nil || err.Executed != rpcerr.ExecutedNo {
			failure = err
		}
		if rpcerr.IsLost(err) && !at.offer.Idempotent {
			failure = notIdempotent(err)
			break
		}
		again := rpcerr.Retryable(err) || rpcerr.IsLost(err) && idempotent
		if !again || ctx.Err() != nil || call.emitted {
			break
		}
	}

	return codec.Value{}, failure
}

// notIdempotent returns e with a detail that keeps the node that routed the call from
// trying it again. That node may have seen the function when all its workers promised
// that it may run twice.
func notIdempotent(e *rpcerr.Error) *rpcerr.Error {
	return e.WithDetail(rpcerr.DetailIdempotent, false)
}

// join adds a worker to the group, or changes the worker's offer.
func (c *group) join(w *Worker, o workerOffer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.members {
		if h.worker == w {
			h.offer = o
			c.settle(math.MaxInt)
			return
		}
	}
	c.members = append(c.members, &groupMember{worker: w, offer: o})
	c.settle(math.MaxInt)
}

// part takes a worker out of the group.
func (c *group) part(w *Worker) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(h *groupMember) bool { return h.worker == w })
	c.settle(math.MaxInt)
}

// describe returns the doc of the group, whether all of its workers promise that the
// function may run twice, and whether the group has no worker.
func (c *group) describe() (doc string, idempotent, empty bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	idempotent = true
	for _, h := range c.members {
		idempotent = idempotent && h.offer.Idempotent
		doc = cmp.Or(doc, h.offer.Doc)
	}
	return doc, idempotent, len(c.members) == 0
}

// function returns the group as a function of the node.
func (c *group) function(doc string, idempotent bool) *registry.Function {
	return registry.NewExternal(func(ctx context.Context, external *registry.ExternalCall) (codec.Value, bool, *rpcerr.Error) {
		call := &callState{ExternalCall: external}
		v, err := c.run(ctx, call, idempotent)
		return v, call.streamed, err
	}, registry.Options{Doc: doc, Idempotent: idempotent})
}

// callState is a call's progress across its attempts at different workers.
type callState struct {
	*registry.ExternalCall
	undoStart func() // of the latest attempt
	emitted   bool   // the caller has received an item
	streamed  bool   // the result was a stream
}
