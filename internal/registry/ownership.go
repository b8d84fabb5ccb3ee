package registry

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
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
// Call stop once, when the stream has ended. If the watch has canceled it, stop returns the error for the caller. That
// must replace the function's outcome, because a canceled function may return as if its stream were complete.
func (o *Ownership) Watch(ctx context.Context, grace time.Duration) (_ context.Context, stop func() *rpcerr.Error) {
	ctx, cancel := context.WithCancelCause(ctx)
	outcome := make(chan *rpcerr.Error, 1)
	go func() {
		defer close(outcome)
		if !o.awaitLoss(ctx) {
			return
		}
		select {
		case <-time.After(grace):
			cancel(errShardMoved.AsCause())
			outcome <- errShardMoved.Normalized()
		case <-ctx.Done():
		}
	}()
	return ctx, func() *rpcerr.Error {
		cancel(nil)
		return <-outcome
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
