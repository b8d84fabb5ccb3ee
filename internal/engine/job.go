package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A job is the part of an execution that its calls share: the request, its origin and its progress.
type job struct {
	engine  *Engine
	node    *nodestate.State
	origin  Origin
	request *wire.Request
	codec   codec.Codec // for results
	scratch []byte      // single-use memory for the result of a single command; may be nil

	bare   bool // a single call that runs no application code unless its function is local
	alone  bool // see SetAlone
	blocks bool // the tracer or the responder may block, so a response is never handled on a read goroutine

	timeline *timeline // nil unless an observer or the caller needs it

	latest    atomic.Int32                 // 1 + index of the last command started
	forwarded atomic.Int32                 // commands sent to other nodes
	missing   atomic.Pointer[rpcerr.Error] // why a command waits for a route; nil if none does
	items     atomic.Int64                 // stream items sent to the caller
	racers    sync.WaitGroup               // goroutines of races, which may outlive the response
	racing    atomic.Int32                 // attempts of races that are still running

	reservation atomic.Pointer[admission.Reservation] // for the result of a single command

	failed    atomic.Pointer[observe.Recorder] // see failureRecorder
	explained atomic.Bool                      // the error of a command that fails the request has been counted

	finished  bool // nothing is running any more; guarded by watchMu
	idle      bool // nothing was running at the time of the response
	responded bool // the response or a failure was sent

	watchMu sync.Mutex
	unwatch func() // ends the watch that watchCanceled started; may be nil
}

// encode encodes a function's result in the caller's codec. A Value in a codec unknown to this node is
// returned unchanged.
func (j *job) encode(x any) (codec.Value, error) {
	if v, ok := x.(codec.Value); ok {
		if _, opaque := v.Codec().(wire.UnknownCodec); opaque || v.Codec().Name() == cmp.Or(j.request.Accept, j.codec.Name()) {
			return v, nil
		}
	}
	if _, encoded := x.(codec.Value); encoded || j.scratch == nil {
		return codec.Encode(j.codec, x)
	}
	data, err := j.codec.Append(j.scratch, x)
	j.scratch = nil
	return codec.Raw(j.codec, data), err
}

// movable reports whether a request that waits for a route could wait on another node instead: it has
// one command and is not nested.
func (j *job) movable() bool { return j.isSingle() && !j.origin.nested }

// isSingle reports whether the request is one call, not a graph.
func (j *job) isSingle() bool {
	return len(j.request.Commands) == 1 && !j.request.Commands[0].FansOut()
}

// When a request's context is done, the caller gets a response at once, while commands may still be
// starting or waiting. A response that says "not executed" must stay true, so an atomic decides which
// came first: the response or the start of a command.

// noMoreStarts is the value of job.latest after responding that no command started. None may start
// afterward.
const noMoreStarts = -1

// noMoreWaits is the value of job.missing after responding that a waiting command did not start. No
// command may resume or keep waiting afterward.
var noMoreWaits = new(rpcerr.Error)

// tryStart records that a command starts, and reports whether it may.
func (j *job) tryStart(index int) bool {
	for {
		latest := j.latest.Load()
		if latest == noMoreStarts {
			return false
		}
		if j.latest.CompareAndSwap(latest, int32(index)+1) {
			return true
		}
	}
}

// beginWait records that a command waits for a route because of missing, and reports whether it may.
func (j *job) beginWait(missing *rpcerr.Error) bool {
	for {
		before := j.missing.Load()
		if before == noMoreWaits {
			return false
		}
		if j.missing.CompareAndSwap(before, missing) {
			return true
		}
	}
}

// endWait ends the wait that beginWait recorded, and reports whether the command may continue.
func (j *job) endWait(missing *rpcerr.Error) bool {
	return j.missing.CompareAndSwap(missing, nil) || j.missing.Load() != noMoreWaits
}

// latestStarted returns the index of the last command started, or a negative number if there is none.
func (j *job) latestStarted() int { return int(j.latest.Load()) - 1 }

// Interrupt returns the error for a request whose context is done before its response. The error refers
// to the last command started. If it says "not executed", that command will never run.
func (e *Execution) Interrupt(ctx context.Context) *rpcerr.Error {
	j := &e.job
	if j.latest.CompareAndSwap(0, noMoreStarts) || j.latest.Load() == noMoreStarts {
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo).At("", "", j.node.Name())
	}
	if missing := j.missing.Load(); missing != nil && j.missing.CompareAndSwap(missing, noMoreWaits) {
		return waitError(ctx, missing).At("", "", j.node.Name())
	}
	index := j.latestStarted()
	cmd := &j.request.Commands[index]
	executed := rpcerr.ExecutedMaybe
	if j.items.Load() > 0 {
		executed = rpcerr.ExecutedYes
	}
	failure := rpcerr.FromContext(ctx, executed).At(cmd.Name, cmd.Function, j.node.Name())
	if e.graph != nil {
		if followers := int(e.graph.intermediates[index].followers.Load()); followers > 0 {
			return e.withChain(failure, index, followers)
		}
	}
	return failure
}

// watchCanceled arranges to log a command's function if it keeps running after cancellation.
func (j *job) watchCanceled(index int) {
	returned := j.node.Watchdog.Watch(j.request.Commands[index].Function, j.request.Key())
	j.watchMu.Lock()
	watched := j.finished || j.unwatch != nil
	if !watched {
		j.unwatch = returned
	}
	j.watchMu.Unlock()
	if watched { // a request is watched once, and not after its end
		returned()
	}
}

// finish records that nothing of the request is running any more.
func (j *job) finish() {
	j.watchMu.Lock()
	j.finished = true
	returned := j.unwatch
	j.watchMu.Unlock()
	if returned != nil {
		returned()
	}
}
