package resultstore

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// cache are results, and parts of results, that this node has fetched for its commands. Commands
// that use the same result share one copy, which is fetched once. A copy stays for a while when no
// command uses it, because the next command may. It goes when the coordinator releases the result,
// when leaseTime is over, or when others need the room. It has its own lock.
//
// The bytes of a copy count among those of the requests while commands use it, and otherwise among
// those of the results that are held here.
type cache struct {
	admission *admission.Controller
	capacity  func() int64 // returns how many bytes idle copies may have

	mu        sync.Mutex
	closed    bool
	entries   map[wire.Token]map[string]*cacheEntry // by result, and by the pointer to the part
	idle      list.List                             // the copies that no command uses; the one that was used last is at the back
	idleBytes int64                                 // of these
	timer     *time.Timer                           // drops idle copies; nil if there are none
}

// cacheEntry is a result, or a part of it, that was fetched.
type cacheEntry struct {
	token   wire.Token
	pointer string
	ready   chan struct{} // closed when it was fetched, or when that has failed

	// Set before ready is closed.
	value    codec.Value
	index    *codec.Index // of value
	found    bool         // false: the result has no such part
	size     int64
	err      error
	canceled bool // it was not fetched because the context of that call has ended

	// Guarded by the mu of copies.
	refs     int
	lastUsed time.Time     // when it was used last
	element  *list.Element // among the idle ones; nil if it is in use
}

// FetchFunc fetches a result or a part of it, and counts its bytes.
type FetchFunc func() (v codec.Value, found bool, size int64, err error)

// acquire returns the copy of a part of a result. If there is none, it fetches the part, or waits until
// another call has fetched it. The caller has to call done when it needs the copy no more.
func (c *cache) acquire(ctx context.Context, t wire.Token, path []string, fetch FetchFunc) (*cacheEntry, error) {
	pointer := plan.FormatPointer(path...)
	for {
		e, first := c.findOrAdd(t, pointer)
		if first {
			c.fill(ctx, e, fetch)
		}
		select {
		case <-e.ready:
		case <-ctx.Done():
			c.release(e)
			return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
		}
		if e.err == nil {
			return e, nil
		}
		if first || !e.canceled {
			return nil, e.err
		}
	}
}

// findOrAdd returns a copy for one more user. first says that the caller has to fetch it.
func (c *cache) findOrAdd(t wire.Token, pointer string) (e *cacheEntry, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	parts := c.entries[t]
	if e = parts[pointer]; e != nil {
		e.refs++
		if e.element != nil {
			c.removeIdle(e)
			c.admission.AddBytes(nil, e.size)
		}
		return e, false
	}
	if c.entries == nil {
		c.entries = make(map[wire.Token]map[string]*cacheEntry)
	}
	if parts == nil {
		parts = make(map[string]*cacheEntry)
		c.entries[t] = parts
	}
	e = &cacheEntry{token: t, pointer: pointer, ready: make(chan struct{}), refs: 1}
	parts[pointer] = e
	return e, true
}

// fill fetches a copy. If that fails, the next call tries anew.
func (c *cache) fill(ctx context.Context, e *cacheEntry, fetch FetchFunc) {
	defer close(e.ready)
	e.value, e.found, e.size, e.err = fetch()
	e.index = codec.NewIndex(e.value)
	if e.err != nil {
		e.canceled = ctx.Err() != nil
		c.mu.Lock()
		defer c.mu.Unlock()
		c.remove(e)
	}
}

// release is called when a user needs a copy no more. If no other user is left, the copy is idle, and
// stays as long as there is room for it.
func (c *cache) release(e *cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.refs--; e.refs > 0 {
		return
	}
	c.admission.AddBytes(nil, -e.size)
	if c.entries[e.token][e.pointer] != e {
		return // it was released meanwhile, or could not be fetched
	}
	e.lastUsed = time.Now()
	e.element = c.idle.PushBack(e)
	c.idleBytes += e.size
	if c.closed {
		c.remove(e)
		return
	}
	c.evictLocked()
	if c.timer == nil && c.idle.Len() > 0 {
		c.timer = time.AfterFunc(LeaseTTL, c.expire)
	}
}

// removeIdle takes a copy out of the idle ones. mu is held, as in the functions below.
func (c *cache) removeIdle(e *cacheEntry) {
	c.idle.Remove(e.element)
	e.element = nil
	c.idleBytes -= e.size
}

// remove drops a copy. Calls that use it keep it until their end.
func (c *cache) remove(e *cacheEntry) {
	if e.element != nil {
		c.removeIdle(e)
	}
	parts := c.entries[e.token]
	delete(parts, e.pointer)
	if len(parts) == 0 {
		delete(c.entries, e.token)
	}
}

// evict drops idle copies if others have taken their room.
func (c *cache) evict() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictLocked()
}

// evictLocked drops the idle copies for which there is no room. Those that were used last stay.
func (c *cache) evictLocked() {
	if c.idleBytes == 0 {
		return
	}
	for limit := max(c.capacity(), 0); c.idleBytes > limit; {
		c.remove(c.oldest())
	}
}

// oldest returns the idle copy that was not used for the longest time, or nil.
func (c *cache) oldest() *cacheEntry {
	if first := c.idle.Front(); first != nil {
		e, _ := first.Value.(*cacheEntry)
		return e
	}
	return nil
}

// expire drops the copies that were not used for leaseTime. A timer calls it.
func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = nil
	for e := c.oldest(); e != nil; e = c.oldest() {
		if left := LeaseTTL - time.Since(e.lastUsed); left > 0 {
			c.timer = time.AfterFunc(left, c.expire)
			return
		}
		c.remove(e)
	}
}

// invalidate drops the copies of a result.
func (c *cache) invalidate(t wire.Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries[t] {
		c.remove(e)
	}
}

// close drops all copies that no command uses, and keeps none from now on.
func (c *cache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for e := c.oldest(); e != nil; e = c.oldest() {
		c.remove(e)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
}
