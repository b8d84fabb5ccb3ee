package engine

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Job is what the calls of one request share: the request, its caller, and how far it is.
type Job struct {
	engine  *Engine
	Self    *nodestate.State
	Origin  Origin
	Request *wire.Request
	Codec   codec.Codec // for results
	Buffer  *[]byte     // for the result of a plain call, until it is used; nil: results have memory of their own

	Reader *link.Link // whose reading goroutine runs the request; nil if another one does

	First func(context.Context) Attempt // takes the first attempt, if that was made before the request ran here

	Times *Times // nil if neither the observers nor the caller ask for them

	latest     atomic.Int32                 // one more than the index of the command that started last
	Forwarded  atomic.Int32                 // how many commands were sent to other nodes
	missing    atomic.Pointer[rpcerr.Error] // what a command with WaitForRoute waits for; nil if none waits
	Items      atomic.Int64                 // how many items of a stream the caller was given
	Stragglers sync.WaitGroup               // waits for the attempts of hedged commands that still run
	Straggling atomic.Int32                 // how many these are
	unread     atomic.Int64                 // bytes that count for the client until it has read the results

	ended    bool // nothing of the request runs any more; guarded by mu
	AtRest   bool // the same, for replyTo.answer
	Answered bool // the caller was told of a failure; used only by the goroutine that runs the request

	mu       sync.Mutex
	Returned func() // to be called when the functions that ignored the end of their context have returned; nil if none is watched
}

// encode encodes what a function returned in the codec that the caller asked for. A Value
// in a codec that this node lacks is passed on unchanged.
func (j *Job) encode(x any) (codec.Value, error) {
	if v, ok := x.(codec.Value); ok {
		if _, opaque := v.Codec().(wire.UnknownCodec); opaque || v.Codec().Name() == cmp.Or(j.Request.Accept, j.Codec.Name()) {
			return v, nil
		}
	}
	if _, encoded := x.(codec.Value); encoded || j.Buffer == nil {
		return codec.Encode(j.Codec, x)
	}
	to := j.Buffer
	j.Buffer = nil
	data, err := j.Codec.Append((*to)[:0], x)
	if err != nil {
		return codec.Value{}, err
	}
	*to = data
	return codec.Raw(j.Codec, data), nil
}

// Movable reports whether a request that waits for a route may as well wait at another
// node: it has only the one command, and no function that runs here made it.
func (j *Job) Movable() bool { return len(j.Request.Commands) == 1 && !j.Origin.Within }

// When the context of a request ends, the request is answered at once, while commands may
// still start or wait. An answer that says that nothing has run must stay true. So an
// atomic decides which was first: the answer, or the start of a command.

// noMoreStarts is the value of latest after the caller was told that no command has
// started. From then on none may start.
const noMoreStarts = -1

// noMoreWaits is the value of missing after the caller was told that a command did not
// start because it waits. From then on no command of the request may go on waiting.
var noMoreWaits = new(rpcerr.Error)

// Starts notes that a command starts, and reports whether it may.
func (j *Job) Starts(index int) bool {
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

// Waits notes that a command waits because of missing, until goesOn is called with the
// same error. Both report whether the command may go on.
func (j *Job) Waits(missing *rpcerr.Error) bool {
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

func (j *Job) GoesOn(missing *rpcerr.Error) bool {
	return j.missing.CompareAndSwap(missing, nil) || j.missing.Load() != noMoreWaits
}

// LatestStarted returns the index of the command that started last. It is negative if none
// has.
func (j *Job) LatestStarted() int { return int(j.latest.Load()) - 1 }

// Interrupt returns the error of a request whose context ended before the request did.
// The error is about the command that started last.
func (j *Job) Interrupt(ctx context.Context) *rpcerr.Error {
	if j.latest.CompareAndSwap(0, noMoreStarts) || j.latest.Load() == noMoreStarts {
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo).At("", "", j.Self.Name())
	}
	if missing := j.missing.Load(); missing != nil && j.missing.CompareAndSwap(missing, noMoreWaits) {
		return WaitError(ctx, missing).At("", "", j.Self.Name())
	}
	cmd := &j.Request.Commands[j.LatestStarted()]
	executed := rpcerr.ExecutedMaybe
	if j.Items.Load() > 0 {
		executed = rpcerr.ExecutedYes
	}
	return rpcerr.FromContext(ctx, executed).At(cmd.Name, cmd.Function, j.Self.Name())
}

// Abandon is called after the caller was told that the context has ended, while functions
// may still run. A function that ignores the end of its context is logged.
func (j *Job) Abandon() {
	if latest := j.LatestStarted(); latest >= 0 {
		j.WatchIgnored(latest)
	}
}

// WatchIgnored has the log told if the function of a command, whose context has ended, goes
// on running.
func (j *Job) WatchIgnored(index int) {
	returned := j.Self.Watchdog.Watch(j.Request.Commands[index].Function, j.Request.Key())
	j.mu.Lock()
	watched := j.ended || j.Returned != nil
	if !watched {
		j.Returned = returned
	}
	j.mu.Unlock()
	if watched { // a request is watched once, and not after its end
		returned()
	}
}

// End is called when nothing of the request runs any more.
func (j *Job) End() {
	j.mu.Lock()
	j.ended = true
	returned := j.Returned
	j.mu.Unlock()
	if returned != nil {
		returned()
	}
}
