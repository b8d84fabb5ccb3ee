package main

import (
	"context"
	"errors"
	"hash/crc32"
	"time"

	"github.com/mpreg/mpreg"
)

const (
	// maxAge limits how long a record is served from memory, and thus how stale
	// a read can be. A process does not learn of the writes of another owner.
	maxAge = time.Second

	cacheSlots  = 4096
	callTimeout = 15 * time.Second
)

// add adds n to a counter, and returns the new total.
func add(ctx context.Context, name string, n int64) (int64, error) {
	return callOwner(ctx, operation{Name: name, Add: &n})
}

// get returns the total of a counter, as it was at most maxAge ago.
func get(ctx context.Context, name string) (int64, error) {
	return callOwner(ctx, operation{Name: name}, mpreg.Idempotent())
}

// An operation is a read or a write. One sharded function serves both, because
// two functions could have different owners for the same key.
type operation struct {
	Name string `json:"name"`
	Add  *int64 `json:"add"` // nil for a read
}

func callOwner(ctx context.Context, op operation, options ...mpreg.CallOption) (int64, error) {
	options = append(options, mpreg.Key("counter/"+op.Name), mpreg.Timeout(callTimeout))
	return mpreg.Call[int64](ctx, mpreg.FromContext(ctx).With(options...), "counter.apply", op)
}

// A store is what the counters need of a [database].
type store interface {
	load(ctx context.Context, name string) (record, error)
	save(ctx context.Context, name string, r record) (saved bool, err error)
}

// counters is one process's cache of the store. Counters whose names hash to
// the same slot replace each other there, which bounds the memory.
type counters struct {
	store store
	slots [cacheSlots]slot
}

type slot struct {
	busy    chan struct{} // holds a token while a call uses the other fields
	name    string
	record  record
	expires time.Time
}

func registerCounters(node *mpreg.Server, s store) error {
	c := &counters{store: s}
	for i := range c.slots {
		c.slots[i].busy = make(chan struct{}, 1)
	}
	return errors.Join(
		node.Register("add", add),
		node.Register("get", mpreg.Func(get, mpreg.Idempotent())),
		node.Register("counter.apply", mpreg.Func(c.apply, mpreg.Sharded())))
}

// apply runs on the owner of a counter. The calls for one counter take turns,
// so that their writes do not conflict in the database.
func (c *counters) apply(ctx context.Context, op operation) (int64, error) {
	s := &c.slots[crc32.ChecksumIEEE([]byte(op.Name))%cacheSlots]
	select {
	case s.busy <- struct{}{}:
		defer func() { <-s.busy }()
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if op.Add != nil {
		return c.write(ctx, s, op.Name, *op.Add)
	}
	r, err := c.read(ctx, s, op.Name)
	return r.total, err
}

// read returns a record from memory, or loads it on a miss.
func (c *counters) read(ctx context.Context, s *slot, name string) (record, error) {
	start := time.Now()
	if s.name == name && start.Before(s.expires) {
		return s.record, nil
	}
	r, err := c.store.load(ctx, name)
	if err != nil {
		return record{}, err
	}
	s.remember(name, r, start)
	return r, nil
}

// write adds n to a counter, and returns once the database has the new total.
func (c *counters) write(ctx context.Context, s *slot, name string, n int64) (int64, error) {
	for {
		old, err := c.read(ctx, s, name)
		if err != nil {
			return 0, err
		}
		s.expires = time.Time{} // unless the write succeeds, the next read must load the record
		next := record{total: old.total + n, version: old.version + 1}
		start := time.Now()
		saved, err := c.store.save(ctx, name, next)
		if err != nil {
			return 0, err // the write may have been applied, so it must not be repeated
		}
		if saved {
			s.remember(name, next, start)
			return next.total, nil
		}
		// Another owner has written since old was loaded. Try again with its record.
	}
}

// remember caches a record. Its age counts from the start of the query, because
// the response may have been delayed for any length of time.
func (s *slot) remember(name string, r record, queried time.Time) {
	s.name = name
	s.record = r
	s.expires = queried.Add(maxAge)
}
