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
	gate *admission.Controller
	room func() int64 // returns how many bytes idle copies may have

	mu     sync.Mutex
	closed bool
	of     map[wire.Token]map[string]*cacheEntry // by result, and by the pointer to the part
	idle   list.List                             // the copies that no command uses; the one that was used last is at the back
	bytes  int64                                 // of these
	timer  *time.Timer                           // drops idle copies; nil if there are none
}

// cacheEntry is a result, or a part of it, that was fetched.
type cacheEntry struct {
	token   wire.Token
	pointer string
	ready   chan struct{} // closed when it was fetched, or when that has failed

	// Set before ready is closed.
	value codec.Value
	parts *codec.Index // of value
	found bool         // false: the result has no such part
	size  int64
	err   error
	ended bool // it was not fetched because the context of that call has ended

	// Guarded by the mu of copies.
	users int
	last  time.Time     // when it was used last
	place *list.Element // among the idle ones; nil if it is in use
}

// fetchFunc fetches a result or a part of it, and counts its bytes.
type fetchFunc func() (v codec.Value, found bool, size int64, err error)

// use returns the copy of a part of a result. If there is none, it fetches the part, or waits until
// another call has fetched it. The caller has to call done when it needs the copy no more.
func (c *cache) use(ctx context.Context, t wire.Token, path []string, fetch fetchFunc) (*cacheEntry, error) {
	pointer := plan.FormatPointer(path...)
	for {
		s, first := c.find(t, pointer)
		if first {
			c.fill(ctx, s, fetch)
		}
		select {
		case <-s.ready:
		case <-ctx.Done():
			c.done(s)
			return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
		}
		if s.err == nil {
			return s, nil
		}
		if first || !s.ended {
			return nil, s.err
		}
	}
}

// find returns a copy for one more user. first says that the caller has to fetch it.
func (c *cache) find(t wire.Token, pointer string) (s *cacheEntry, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	parts := c.of[t]
	if s = parts[pointer]; s != nil {
		s.users++
		if s.place != nil {
			c.unidle(s)
			c.gate.AddBytes(nil, s.size)
		}
		return s, false
	}
	if c.of == nil {
		c.of = make(map[wire.Token]map[string]*cacheEntry)
	}
	if parts == nil {
		parts = make(map[string]*cacheEntry)
		c.of[t] = parts
	}
	s = &cacheEntry{token: t, pointer: pointer, ready: make(chan struct{}), users: 1}
	parts[pointer] = s
	return s, true
}

// fill fetches a copy. If that fails, the next call tries anew.
func (c *cache) fill(ctx context.Context, s *cacheEntry, fetch fetchFunc) {
	defer close(s.ready)
	s.value, s.found, s.size, s.err = fetch()
	s.parts = codec.NewIndex(s.value)
	if s.err != nil {
		s.ended = ctx.Err() != nil
		c.mu.Lock()
		defer c.mu.Unlock()
		c.forget(s)
	}
}

// done is called when a user needs a copy no more. If no other user is left, the copy is idle, and
// stays as long as there is room for it.
func (c *cache) done(s *cacheEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.users--; s.users > 0 {
		return
	}
	c.gate.AddBytes(nil, -s.size)
	if c.of[s.token][s.pointer] != s {
		return // it was released meanwhile, or could not be fetched
	}
	s.last = time.Now()
	s.place = c.idle.PushBack(s)
	c.bytes += s.size
	if c.closed {
		c.forget(s)
		return
	}
	c.shrink()
	if c.timer == nil && c.idle.Len() > 0 {
		c.timer = time.AfterFunc(LeaseTTL, c.expire)
	}
}

// unidle takes a copy out of the idle ones. mu is held, as in the functions below.
func (c *cache) unidle(s *cacheEntry) {
	c.idle.Remove(s.place)
	s.place = nil
	c.bytes -= s.size
}

// forget drops a copy. Calls that use it keep it until their end.
func (c *cache) forget(s *cacheEntry) {
	if s.place != nil {
		c.unidle(s)
	}
	parts := c.of[s.token]
	delete(parts, s.pointer)
	if len(parts) == 0 {
		delete(c.of, s.token)
	}
}

// makeRoom drops idle copies if others have taken their room.
func (c *cache) makeRoom() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shrink()
}

// shrink drops the idle copies for which there is no room. Those that were used last stay.
func (c *cache) shrink() {
	if c.bytes == 0 {
		return
	}
	for most := max(c.room(), 0); c.bytes > most; {
		c.forget(c.oldest())
	}
}

// oldest returns the idle copy that was not used for the longest time, or nil.
func (c *cache) oldest() *cacheEntry {
	if first := c.idle.Front(); first != nil {
		s, _ := first.Value.(*cacheEntry)
		return s
	}
	return nil
}

// expire drops the copies that were not used for leaseTime. A timer calls it.
func (c *cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = nil
	for s := c.oldest(); s != nil; s = c.oldest() {
		if left := LeaseTTL - time.Since(s.last); left > 0 {
			c.timer = time.AfterFunc(left, c.expire)
			return
		}
		c.forget(s)
	}
}

// release drops the copies of a result.
func (c *cache) release(t wire.Token) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.of[t] {
		c.forget(s)
	}
}

// close drops all copies that no command uses, and keeps none from now on.
func (c *cache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for s := c.oldest(); s != nil; s = c.oldest() {
		c.forget(s)
	}
	if c.timer != nil {
		c.timer.Stop()
	}
}
