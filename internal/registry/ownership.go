package registry

import (
	"context"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// ownershipInterval is how often an [OwnershipWatch] checks who owns its shard.
const ownershipInterval = time.Second

// errShardMoved is the error of a stream that an [OwnershipWatch] has ended.
var errShardMoved = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedYes,
	"the stream's key or shard has moved to another provider; call again to reach it").
	WithDetail(rpcerr.DetailMoved, true)

// An OwnershipWatch ends a stream of a sharded function once its node or worker has lost the shard. The stream
// could otherwise wait forever for calls that now go to the new owner. As in a drain, it gets a grace period
// in which to finish. It is ended even if the shard returns meanwhile, because it may have missed something.
type OwnershipWatch struct {
	owns   func() bool
	grace  time.Duration
	cancel context.CancelCauseFunc

	mu      sync.Mutex
	timer   *time.Timer
	lost    bool // the grace period has begun
	expired bool // the stream has been canceled
	stopped bool
}

// WatchOwnership returns the context in which to run a stream. It is canceled when grace has passed since owns
// first reported false. The caller must call [OwnershipWatch.Stop] when the stream has ended.
func WatchOwnership(ctx context.Context, grace time.Duration, owns func() bool) (context.Context, *OwnershipWatch) {
	w := &OwnershipWatch{owns: owns, grace: grace}
	ctx, w.cancel = context.WithCancelCause(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(ownershipInterval, w.check)
	return ctx, w
}

func (w *OwnershipWatch) check() {
	owns := w.owns()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.stopped:
	case w.lost:
		w.expired = true
		w.cancel(errShardMoved.AsCause())
	case owns:
		w.timer.Reset(ownershipInterval)
	default:
		w.lost = true
		w.timer.Reset(w.grace)
	}
}

// Stop ends the watch. If the watch has canceled the stream, Stop returns the error for the caller. That must
// replace the function's outcome, because a canceled function may return as if its stream were complete.
func (w *OwnershipWatch) Stop() *rpcerr.Error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.timer.Stop()
	w.cancel(nil)
	if w.expired {
		return errShardMoved.Normalized()
	}
	return nil
}
