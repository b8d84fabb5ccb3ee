package resultstore

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/lease"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/wire"
)

// UntilReleased is how long a node holds a result for a request that it coordinates itself: it
// releases the result when the request ends at the latest.
const UntilReleased = lease.Unlimited

// Store are the results that this node holds for commands at other nodes. The store has
// their values and times. This type knows for which coordinator each result is held, and
// keeps the node from stopping before all leases have ended. It has its own lock.
type Store struct {
	*lease.Store
	Self   *nodestate.State
	Gate   *admission.Controller
	Copies cache // of results that other nodes hold, or that are in a file
	Dead   func(node string) bool

	mu   sync.Mutex
	held map[*heldResult]struct{}
	away map[*departures]struct{}
}

// departures tells a request that a node drains which may hold results for it.
type departures struct{ left func(node string) }

// heldResult is a result that is held here for a coordinator.
type heldResult struct {
	to    string     // the coordinator's id; empty if the coordinator asked through another node: the lease then ends only by its time
	token wire.Token // guarded by the mu of leases
}

// Init prepares the leases of a node that has no configuration yet.
func (l *Store) Init(s *nodestate.State, g *admission.Controller) {
	l.Self, l.Gate, l.Copies.gate = s, g, g
	l.Copies.room = func() int64 { return s.Config.LeaseMemoryBytes - l.Stats().Memory }
}

// Release ends a lease, and drops the copies of its result. One node has the lease, others may have
// copies.
func (l *Store) Release(t wire.Token) {
	l.Copies.release(t)
	l.Store.Release(t)
}

// Read returns a part of a result that is held here; see [lease.Store.Get]. If the result is in a file,
// s is the copy that was made of it: the file is read once for all that need it at a time. The caller has
// to give s back to copies.done when it needs the part no more. s is nil if there is none.
func (l *Store) Read(ctx context.Context, t wire.Token, path []string) (v codec.Value, found bool, s *CacheEntry, err error) {
	if l.InMemory(t) {
		v, found, err = l.Get(t, path)
		return v, found, nil, err
	}
	s, err = l.Copies.Use(ctx, t, nil, func() (v codec.Value, found bool, size int64, err error) {
		if v, found, err = l.Get(t, nil); err == nil {
			size = int64(len(v.Bytes()))
			err = l.Gate.Reserve(size)
		}
		if err != nil {
			return codec.Value{}, false, 0, err
		}
		return v, found, size, nil
	})
	switch {
	case err != nil:
		return codec.Value{}, false, nil, err
	case len(path) == 0:
		return s.Value, s.Found, s, nil
	}
	v, found = s.parts.Get(path...)
	return v, found, s, nil
}

// Close ends all leases.
func (l *Store) Close() error {
	l.Copies.close()
	return l.Store.Close()
}

// Hold keeps a result for d, for the node with the id to, and returns the lease that stands
// for the result. If there is no room it returns the result itself.
func (l *Store) Hold(v codec.Value, d time.Duration, to string) codec.Value {
	size := int64(len(v.Bytes()))
	result := &heldResult{to: to}
	ended := func() {
		l.mu.Lock()
		delete(l.held, result)
		l.mu.Unlock()
		l.Gate.Release()
	}
	l.mu.Lock()
	if l.held == nil {
		l.held = make(map[*heldResult]struct{})
	}
	l.held[result] = struct{}{}
	l.mu.Unlock()
	l.Gate.Hold()
	token, err := l.Put(v, d, ended)
	if err != nil {
		ended()
		return v
	}
	l.mu.Lock()
	result.token = token
	l.mu.Unlock()
	l.Copies.makeRoom()
	if to != "" && l.Dead(to) { // dropOf may have been called just before the token was known
		l.Release(token)
	}
	return (&wire.Lease{Node: l.Self.ID, Token: token, Size: size}).Value()
}

// DropOf ends the leases of a coordinator that is dead, and so will not release them.
func (l *Store) DropOf(node string) {
	var tokens []wire.Token
	l.mu.Lock()
	for result := range l.held {
		if result.to == node {
			tokens = append(tokens, result.token)
		}
	}
	l.mu.Unlock()
	for _, t := range tokens {
		l.Release(t)
	}
}

// Watch has f called when a node drains, until stop is called. f must not wait.
func (l *Store) Watch(f func(node string)) (stop func()) {
	d := &departures{f}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.away == nil {
		l.away = make(map[*departures]struct{})
	}
	l.away[d] = struct{}{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.away, d)
	}
}

// Left is called when another node drains: requests that this node coordinates take over the results
// that the other one holds.
func (l *Store) Left(node string) {
	l.mu.Lock()
	all := slices.Collect(maps.Keys(l.away))
	l.mu.Unlock()
	for _, d := range all {
		d.left(node)
	}
}
