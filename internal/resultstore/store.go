package resultstore

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/resultstore/lease"
	"github.com/mpreg/mpreg/internal/wire"
)

// UntilReleased is how long a node holds a result for a request that it coordinates itself: it
// releases the result when the request ends at the latest.
const UntilReleased = lease.Unlimited

// Store are the results that this node holds for commands at other nodes. The store has
// their values and times. This type knows for which coordinator each result is held, and
// keeps the node from stopping before all leases have ended. It has its own lock.
type Store struct {
	leases *lease.Store
	node   *nodestate.State
	gate   *admission.Controller
	cache  cache // of results that other nodes hold, or that are in a file
	dead   func(node string) bool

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

// New returns the result store of a node. dead reports whether another node has been declared dead.
func New(node *nodestate.State, gate *admission.Controller, dead func(node string) bool) *Store {
	l := &Store{node: node, gate: gate, dead: dead}
	l.cache.gate = gate
	l.cache.room = func() int64 { return node.Config.LeaseMemoryBytes - l.leases.Stats().Memory }
	return l
}

// Open applies the node's limits. It must be called once the node has its settings.
func (l *Store) Open() {
	cfg := &l.node.Config
	l.leases = lease.New(lease.Config{Memory: cfg.LeaseMemoryBytes, Total: cfg.MaxLeaseBytes, Logger: l.node.Log})
}

// ErrGone reports that a lease has expired or was released.
var ErrGone = lease.ErrGone

// Stats returns the number of held results, and their bytes in memory and on disk.
func (l *Store) Stats() (count int, memory, disk int64) {
	s := l.leases.Stats()
	return s.Leases, s.Memory, s.Disk
}

// Renew extends a lease to d from now.
func (l *Store) Renew(t wire.Token, d time.Duration) { l.leases.Renew(t, d) }

// ReadRemote is Read for a result that another node holds. It calls fetch unless the part is cached
// or already being fetched. fetch must reserve the size that it returns with the admission controller.
func (l *Store) ReadRemote(ctx context.Context, t wire.Token, path []string, fetch fetchFunc) (v codec.Value, found bool, release func(), err error) {
	s, err := l.cache.use(ctx, t, path, fetch)
	if err != nil {
		return codec.Value{}, false, nil, err
	}
	return s.value, s.found, func() { l.cache.done(s) }, nil
}

// Release ends a lease, and drops the copies of its result. One node has the lease, others may have
// copies.
func (l *Store) Release(t wire.Token) {
	l.cache.release(t)
	l.leases.Release(t)
}

// Read returns a part of a result that is held here; see [lease.Store.Get]. A result on disk is read once
// for all concurrent users. On success the caller must call release when it is done with the part.
func (l *Store) Read(ctx context.Context, t wire.Token, path []string) (v codec.Value, found bool, release func(), err error) {
	if l.leases.InMemory(t) {
		v, found, err = l.leases.Get(t, path)
		return v, found, func() {}, err
	}
	s, err := l.cache.use(ctx, t, nil, func() (v codec.Value, found bool, size int64, err error) {
		if v, found, err = l.leases.Get(t, nil); err == nil {
			size = int64(len(v.Bytes()))
			err = l.gate.ReserveBytes(size)
		}
		if err != nil {
			return codec.Value{}, false, 0, err
		}
		return v, found, size, nil
	})
	if err != nil {
		return codec.Value{}, false, nil, err
	}
	v, found = s.value, s.found
	if len(path) > 0 {
		v, found = s.parts.Get(path...)
	}
	return v, found, func() { l.cache.done(s) }, nil
}

// Close ends all leases.
func (l *Store) Close() error {
	l.cache.close()
	return l.leases.Close()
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
		l.gate.ReleaseResult()
	}
	l.mu.Lock()
	if l.held == nil {
		l.held = make(map[*heldResult]struct{})
	}
	l.held[result] = struct{}{}
	l.mu.Unlock()
	l.gate.HoldResult()
	token, err := l.leases.Put(v, d, ended)
	if err != nil {
		ended()
		return v
	}
	l.mu.Lock()
	result.token = token
	l.mu.Unlock()
	l.cache.makeRoom()
	if to != "" && l.dead(to) { // dropOf may have been called just before the token was known
		l.Release(token)
	}
	return (&wire.Lease{Node: l.node.ID, Token: token, Size: size}).Value()
}

// NodeDied ends the leases of a coordinator that is dead, and so will not release them.
func (l *Store) NodeDied(node string) {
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

// OnNodeLeft has f called when a node drains, until stop is called. f must not wait.
func (l *Store) OnNodeLeft(f func(node string)) (stop func()) {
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

// NodeLeft is called when another node drains: requests that this node coordinates take over the results
// that the other one holds.
func (l *Store) NodeLeft(node string) {
	l.mu.Lock()
	all := slices.Collect(maps.Keys(l.away))
	l.mu.Unlock()
	for _, d := range all {
		d.left(node)
	}
}

// LeaseTTL is how long a node holds a result that is not renewed. The coordinator renews it
// three times as often, so that two lost renewals do no harm. If the coordinator is gone, or never
// learned of the lease because the answer crossed a cancel, this is all that it costs the holder,
// whatever the deadline.
const LeaseTTL = 30 * time.Second
