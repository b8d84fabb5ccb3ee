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

// cache holds fetched results and parts of results. Commands that use the same part share one fetch
// and one copy. An idle entry stays for later commands until its result is released, LeaseTTL
// passes or it is evicted.
//
// An entry counts toward the node's in-flight bytes while in use, and toward its lease memory while
// idle.
type cache struct {
	admission *admission.Controller
	capacity  func() int64 // current limit of idleBytes

	mu        sync.Mutex
	closed    bool
	entries   map[wire.Token]map[string]*cacheEntry // by result and JSON pointer
	idle      list.List                             // unreferenced entries, least recently used first
	idleBytes int64
	timer     *time.Timer // expires idle entries; nil if not armed
}

// cacheEntry is one fetched result or part.
type cacheEntry struct {
	token   wire.Token
	pointer string
	ready   chan struct{} // closed when the fetch has finished

	// Set before ready is closed.
	value    codec.Value
	index    *codec.Index // of value
	found    bool         // false if the result has no such part
	size     int64
	err      error
	canceled bool // the fetch failed because its caller was canceled or timed out

	// Guarded by cache.mu.
	refs     int
	lastUsed time.Time
	element  *list.Element // in cache.idle; nil while in use
}

// acquire returns the entry for a part of a result, fetching it or waiting for another caller's
// fetch. If that caller is canceled, acquire retries. On success the entry must be released.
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

// release drops a reference. An unreferenced entry stays cached while there is capacity.
func (c *cache) release(e *cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.refs--; e.refs > 0 {
		return
	}
	c.admission.AddBytes(nil, -e.size)
	if c.entries[e.token][e.pointer] != e {
		return // invalidated meanwhile, or the fetch failed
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

// invalidate removes all entries of a result.
func (c *cache) invalidate(t wire.Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.entries[t] {
		c.remove(e)
	}
}

// evict removes the least recently used idle entries until the rest fit the capacity.
func (c *cache) evict() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictLocked()
}

// close removes the idle entries and stops retaining new ones.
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

// findOrAdd returns an entry with a new reference. If first is set, the caller must fill it.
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

// fill fetches e's value. Failures are not cached.
func (c *cache) fill(ctx context.Context, e *cacheEntry, fetch FetchFunc) {
	defer close(e.ready)
	e.value, e.found, e.size, e.err = fetch()
	e.index = codec.NewIndex(e.value)
	if e.err != nil {
		// A relay may report the caller's timeout before the timer here has fired.
		e.canceled = ctx.Err() != nil || rpcerr.From(e.err).Code == rpcerr.DeadlineExceeded
		c.mu.Lock()
		defer c.mu.Unlock()
		c.remove(e)
	}
}

// expire is the timer function. It removes the entries that have been idle for LeaseTTL.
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

// evictLocked implements evict. c.mu must be held.
func (c *cache) evictLocked() {
	if c.idleBytes == 0 {
		return
	}
	for limit := max(c.capacity(), 0); c.idleBytes > limit; {
		c.remove(c.oldest())
	}
}

// oldest returns the least recently used idle entry, or nil. c.mu must be held.
func (c *cache) oldest() *cacheEntry {
	if first := c.idle.Front(); first != nil {
		e, _ := first.Value.(*cacheEntry)
		return e
	}
	return nil
}

// remove deletes e from the cache. Existing references stay valid. c.mu must be held.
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

// removeIdle takes e off the idle list. c.mu must be held.
func (c *cache) removeIdle(e *cacheEntry) {
	c.idle.Remove(e.element)
	e.element = nil
	c.idleBytes -= e.size
}
