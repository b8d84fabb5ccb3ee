package invoke

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// An opening is the moment at which the call of a function that returns a stream and an error returns to its caller.
type opening struct {
	once sync.Once // also holds back items until the event is sent
	sent atomic.Bool
}

// Open sends [wire.EventOpened] if the caller awaits it.
func (c *Call) Open() {
	if c.opening == nil {
		return
	}
	c.opening.once.Do(func() {
		c.opening.sent.Store(true)
		c.job.Output.SendEvent(&wire.Event{Name: c.cmd.Name, Function: c.cmd.Function, What: wire.EventOpened})
	})
}

// hasOutput reports whether the caller may have seen that the function runs, so that it must not start again.
func (c *Call) hasOutput() bool { return c.Emitted() || c.opening != nil && c.opening.sent.Load() }

// openWhenOverdue opens the stream of a function that has run for a while. It is for workers and dynamic functions, which
// have no moment at which they return a stream. The caller must call stop.
func (c *Call) openWhenOverdue() (stop func()) {
	var running sync.WaitGroup
	stopped := make(chan struct{})
	running.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-time.After(rpc.OpenTimeout):
			}
			if c.invoked.Load() { // a call that is still queued may go to another provider
				c.Open()
				return
			}
		}
	})
	return func() {
		close(stopped)
		running.Wait()
	}
}
