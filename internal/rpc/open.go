package rpc

import (
	"context"
	"errors"
	"time"
)

// An Opener is the Receiver of a request with [wire.Request.Opens].
type Opener interface {
	// Open is called once the function has returned its stream, and before any item. It may block. receive passes the rest
	// of the stream to the Receiver. Open may run it on another goroutine, and returns its error or else one that cancels the request.
	Open(ctx context.Context, receive func() error) error
}

// ErrOpened interrupts a transport's receive loop, so that it can continue within [Opener.Open].
var ErrOpened = errors.New("the stream has opened")

// OpenTimeout is how long a caller waits for the first item of a provider that does not report when its function has returned.
// An early error thus still fails the call itself, and a function that waits for its caller does not wait forever.
const OpenTimeout = time.Second

// waitForOpening is like wait, for an [Opener].
func (c *streamCall) waitForOpening(ctx context.Context) error {
	var overdue <-chan time.Time
	if c.peer.remoteHello.IsOutdated() {
		overdue = time.After(OpenTimeout)
	}
	c.opening = true
	if err := c.wait(ctx, overdue); !errors.Is(err, ErrOpened) {
		return err
	}
	c.opening = false
	c.started.Store(true)
	opener, _ := c.receiver.(Opener)
	return opener.Open(ctx, func() error {
		if c.first != nil && ctx.Err() == nil {
			if err := c.deliver(ctx, *c.first); err != nil {
				return err
			}
		}
		return c.wait(ctx, nil)
	})
}
