package hook

import (
	"context"
	"errors"
	"sync"

	"github.com/mpreg/mpreg/internal/redact"
)

// ErrCannotVerify marks an error of an [Authenticator] that could not decide whether credentials are
// valid. The node responds with a retryable error, so that the peer does not discard them.
var ErrCannotVerify = errors.New("cannot verify credentials")

// Background owns the goroutines that an [Authenticator] needs between calls. An authenticator has no
// lifecycle of its own, so its node passes one in the context. The zero value is ready to use, and a
// Background is safe for concurrent use.
type Background struct {
	running sync.WaitGroup

	mu      sync.Mutex
	stopped bool
	ctx     context.Context // nil until the first goroutine starts
	cancel  context.CancelFunc
}

type backgroundKey struct{}

// WithBackground returns a context in which [Go] uses b.
func WithBackground(ctx context.Context, b *Background) context.Context {
	return redact.WithValue(ctx, backgroundKey{}, b)
}

// Go runs f in a goroutine that belongs to the [Background] of ctx. f must return when its own context
// is canceled. Go reports false, and does not run f, if ctx has no Background or if that has stopped.
func Go(ctx context.Context, f func(context.Context)) bool {
	b, ok := ctx.Value(backgroundKey{}).(*Background)
	if !ok {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return false
	}
	if b.ctx == nil {
		b.ctx, b.cancel = context.WithCancel(WithBackground(context.Background(), b))
	}
	b.running.Go(func() { f(b.ctx) })
	return true
}

// Stop cancels the goroutines and waits for them.
func (b *Background) Stop() {
	b.mu.Lock()
	b.stopped = true
	if b.cancel != nil {
		b.cancel()
	}
	b.mu.Unlock()
	b.running.Wait()
}
