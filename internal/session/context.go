package session

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/tracing"
)

// RequestContext is the context of a request that came in on a link. It saves
// allocations: it is part of the request's own allocation, and is not a child of the
// link's context, because the session of the link ends its requests one by one. Contexts
// of the standard library would take nine allocations.
type RequestContext struct {
	Values context.Context // has the values of the context that Serve was called with
	Trace  *tracing.Trace  // that the request belongs to; nil if there is none

	early   interrupter    // is called when the context ends before the request does; may be nil
	telling sync.WaitGroup // counts running calls of early

	mu       sync.Mutex
	deadline time.Time
	timer    *time.Timer   // for the deadline; used again
	expires  bool          // timer is set
	done     chan struct{} // made by the first call of Done
	err      error         // context.Canceled or context.DeadlineExceeded
	cause    error         // why mpreg itself ended the context; may be nil
	after    []*afterFunc
}

// interrupter answers a request whose context ends before the request does.
type interrupter interface{ Interrupt() }

// afterFunc is a function that runs when a context ends.
type afterFunc struct{ f func() }

// Deadline implements context.Context.
func (c *RequestContext) Deadline() (time.Time, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.deadline, !c.deadline.IsZero()
}

// Done implements context.Context.
func (c *RequestContext) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done == nil {
		c.done = make(chan struct{})
		if c.err != nil {
			close(c.done)
		}
	}
	return c.done
}

// Err implements context.Context.
func (c *RequestContext) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// Value implements context.Context.
func (c *RequestContext) Value(key any) any {
	if _, ok := key.(tracing.TraceKey); ok {
		return c.Trace
	}
	if key == causeKey {
		return c.standard()
	}
	return c.Values.Value(key)
}

// AfterFunc runs f in a goroutine of its own when the context ends. The context package
// looks for this method: without it, each derived context would need a goroutine that
// waits for c.
func (c *RequestContext) AfterFunc(f func()) (stop func() bool) {
	a := &afterFunc{f}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		go f()
		return func() bool { return false }
	}
	c.after = append(c.after, a)
	return func() bool { return c.forget(a) }
}

// forget removes a function of AfterFunc, and reports whether it had not started yet.
func (c *RequestContext) forget(a *afterFunc) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, other := range c.after {
		if other == a {
			last := len(c.after) - 1
			c.after[i], c.after[last] = c.after[last], nil
			c.after = c.after[:last]
			return true
		}
	}
	return false
}

// ExpireIn sets the deadline, d from now.
func (c *RequestContext) ExpireIn(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = time.Now().Add(d)
	switch {
	case c.err != nil:
		return
	case c.timer == nil:
		c.timer = time.AfterFunc(d, func() { c.End(context.DeadlineExceeded, nil) })
	default:
		c.timer.Reset(d)
	}
	c.expires = true
}

// End ends the context, unless it has ended already. It does not wait for the functions
// of AfterFunc.
func (c *RequestContext) End(err, cause error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	c.err, c.cause = err, cause
	if c.done != nil {
		close(c.done)
	}
	if c.expires && c.timer.Stop() {
		c.expires = false
	}
	after := c.after
	c.after = nil
	early := c.early
	if early != nil {
		c.telling.Add(1)
	}
	c.mu.Unlock()
	for _, a := range after {
		go a.f()
	}
	if early != nil {
		go c.tell(early)
	}
}

// Reset makes a context that has ended ready for another request. It reports false if that is not
// possible, because the timer was about to end the context.
func (c *RequestContext) Reset() bool {
	c.mu.Lock()
	timer, expires := c.timer, c.expires
	c.mu.Unlock()
	if expires {
		return false
	}
	*c = RequestContext{}
	c.timer = timer
	return true
}

// Attend makes the end of the context call early.interrupt. If the context has ended, it
// does so now.
func (c *RequestContext) Attend(early interrupter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.early = early
	if c.err != nil {
		c.telling.Add(1)
		go c.tell(early)
	}
}

// tell calls early.interrupt for attend and end, which have added it to telling.
func (c *RequestContext) tell(early interrupter) {
	defer c.telling.Done()
	early.Interrupt()
}

// Unattend undoes attend. If early.interrupt is running, it waits for it.
func (c *RequestContext) Unattend() {
	c.mu.Lock()
	c.early = nil
	c.mu.Unlock()
	c.telling.Wait()
}

// causeKey is the key under which [context.Cause] asks a context for the standard context that
// has ended it. If the context package ever asks otherwise, the cause is the error.
var causeKey = func() any {
	var asked keyProbe
	_ = context.Cause(&asked)
	return asked.key
}()

// keyProbe is a context that notes the key for which it is asked.
type keyProbe struct {
	context.Context
	key any
}

func (p *keyProbe) Value(key any) any { p.key = key; return nil }

// Err says that the context has ended: only then is it asked.
func (p *keyProbe) Err() error { return context.Canceled }

// standard returns a value of causeKey: a standard context that has ended for the same reason, or
// nil while c goes on. The caller's own context, from which c has its values, says nothing of c.
func (c *RequestContext) standard() any {
	c.mu.Lock()
	err, cause := c.err, c.cause
	c.mu.Unlock()
	if err == nil {
		return nil
	}
	ended, cancel := context.WithCancelCause(context.Background())
	cancel(cmp.Or(cause, err))
	return ended.Value(causeKey)
}
