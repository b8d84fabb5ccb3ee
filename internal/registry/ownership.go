package registry

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// errShardMoved is the error of a stream that [Ownership.Watch] has ended.
var errShardMoved = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedYes,
	"the stream's key or shard has moved to another provider; call again to reach it").
	WithDetail(rpcerr.DetailMoved, true)

// An Ownership tells whether a node or worker still has the shard of a stream that it runs.
type Ownership struct {
	Owns func() bool

	// Changed returns a channel that is closed when the providers of the function next change.
	Changed func() <-chan struct{}

	// Recheck, if positive, is how often to call Owns for changes that Changed does not report.
	Recheck time.Duration
}

// Watch returns the context in which to run the stream. Once the shard is lost, the stream could wait forever for calls
// that now go to the new owner. So, as in a drain, the context is canceled after a grace period. That happens even if the
// shard returns meanwhile, because the stream may have missed something.
//
// A call whose input has ended, and which streams no results, is an ordinary call, and is left to finish.
//
// Call stop once, when the call has ended. If the watch has cut a stream short, stop returns the error for the caller. That
// must replace the function's outcome, because a canceled function may return as if its stream were complete.
func (o *Ownership) Watch(ctx context.Context, grace time.Duration, s Streams) (_ context.Context, stop func(succeeded bool) *rpcerr.Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	canceled := make(chan bool, 1)
	go func() {
		defer close(canceled)
		if o.awaitLoss(ctx) && sleep(ctx, grace) && s.awaitUse(ctx) {
			cancel(errShardMoved.AsCause())
			canceled <- true
		}
	}()
	return ctx, func(succeeded bool) *rpcerr.Error {
		cancel(nil)
		complete := succeeded && !s.Results && s.Input.Ended() // the input has ended at the last moment
		if <-canceled && !complete {
			return errShardMoved.Normalized()
		}
		return nil
	}
}

// Streams describes the streams of a call.
type Streams struct {
	Input   *wire.Input // may be nil
	Results bool        // the function may stream its results
}

// awaitUse waits until the call uses one of its streams, and reports false if it never does again. A function may have read
// all that it needs without seeing the end, as a JSON decoder does, so an open input is not enough.
func (s Streams) awaitUse(ctx context.Context) bool {
	if s.Results {
		return true
	}
	reads := s.Input.Reads()
	bursts := 0 // a single burst of reads may have fetched all that was left
	for s.Input != nil && !s.Input.Ended() {
		if latest := s.Input.Reads(); latest != reads {
			reads = latest
			bursts++
		}
		if s.Input.Reading() || bursts > 1 {
			return true
		}
		if !sleep(ctx, time.Second) {
			break
		}
	}
	return false
}

// sleep waits for d, and reports false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// awaitLoss waits until the shard is lost. It reports false if ctx is done first.
func (o *Ownership) awaitLoss(ctx context.Context) bool {
	recheck := time.Tick(o.Recheck) // nil without an interval
	for {
		changed := o.Changed() // before Owns, so that no change is missed
		if !o.Owns() {
			return true
		}
		select {
		case <-changed:
		case <-recheck:
		case <-ctx.Done():
			return false
		}
	}
}
