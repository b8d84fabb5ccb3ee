package admission

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/boundary"
)

// handlerKey is the context key of an accepted request to one of the application's HTTP routes. Its value is an
// *atomic.Bool, which is true while the handler runs. The key includes the controller, because a process may have
// several nodes.
type handlerKey struct {
	boundary.Crossing
	controller *Controller
}

// BeginHandler accepts a request to one of the application's HTTP routes. Until end is called, a drain waits for the
// handler, and still serves the calls that are made with the returned context. If the node is already draining, the
// handler is not tracked: the drain does not wait for it, and ctx is returned unchanged.
func (c *Controller) BeginHandler(ctx context.Context) (_ context.Context, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.node.Draining() {
		return ctx, func() {}
	}
	c.handlers.Add(1)
	running := new(atomic.Bool)
	running.Store(true)
	return context.WithValue(ctx, handlerKey{controller: c}, running), func() {
		running.Store(false)
		c.handlers.Done()
	}
}

// InHandler reports whether ctx belongs to a handler that the node has accepted, and that is still running.
func (c *Controller) InHandler(ctx context.Context) bool {
	running, ok := ctx.Value(handlerKey{controller: c}).(*atomic.Bool)
	return ok && running.Load()
}

// WaitHandlers is like [Controller.Wait] for the accepted handlers. It must follow Drain and precede Wait.
func (c *Controller) WaitHandlers(ctx context.Context) bool { return await(ctx, c.handlers.Wait) }
