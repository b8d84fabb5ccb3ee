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
	"github.com/mpreg/mpreg/internal/wire"
)

// Store are the results that this node holds for commands at other nodes. The store has
// their values and times. This type knows for which coordinator each result is held, and
// keeps the node from stopping before all leases have ended. It has its own lock.
type Store struct {
	leases    *leaseTable
	node      *nodestate.State
	admission *admission.Controller
	cache     cache // of results that other nodes hold, or that are in a file
	isDead    func(node string) bool

	mu          sync.Mutex
	held        map[*heldResult]struct{}
	subscribers map[*subscriber]struct{}
}

// subscriber tells a request that a node drains which may hold results for it.
type subscriber struct{ onLeft func(node string) }

// heldResult is a result that is held here for a coordinator.
type heldResult struct {
	coordinator string     // the coordinator's id; empty if the coordinator asked through another node: the lease then ends only by its time
	token       wire.Token // guarded by the mu of leases
}

// New returns the result store of a node. dead reports whether another node has been declared dead.
func New(node *nodestate.State, controller *admission.Controller, isDead func(node string) bool) *Store {
	s := &Store{node: node, admission: controller, isDead: isDead}
	s.cache.admission = controller
	s.cache.capacity = func() int64 { return node.Config.LeaseMemoryBytes - s.leases.stats().memory }
	return s
}

// Open applies the node's limits. It must be called once the node has its settings.
func (s *Store) Open() {
	cfg := &s.node.Config
	s.leases = newLeaseTable(leaseConfig{maxMemory: cfg.LeaseMemoryBytes, maxTotal: cfg.MaxLeaseBytes, log: s.node.Log})
}

// Stats returns the number of held results, and their bytes in memory and on disk.
func (s *Store) Stats() (count int, memory, disk int64) {
	stats := s.leases.stats()
	return stats.leases, stats.memory, stats.disk
}

// Renew extends a lease to d from now.
func (s *Store) Renew(t wire.Token, d time.Duration) { s.leases.renew(t, d) }

// ReadRemote is Read for a result that another node holds. It calls fetch unless the part is cached
// or already being fetched. fetch must reserve the size that it returns with the admission controller.
func (s *Store) ReadRemote(ctx context.Context, t wire.Token, path []string, fetch FetchFunc) (v codec.Value, found bool, release func(), err error) {
	e, err := s.cache.acquire(ctx, t, path, fetch)
	if err != nil {
		return codec.Value{}, false, nil, err
	}
	return e.value, e.found, func() { s.cache.release(e) }, nil
}

// Release ends a lease, and drops the copies of its result. One node has the lease, others may have
// copies.
func (s *Store) Release(t wire.Token) {
	s.cache.invalidate(t)
	s.leases.release(t)
}

// Read returns a part of a result that is held here; see [leaseTable.get]. A result on disk is read once
// for all concurrent users. On success the caller must call release when it is done with the part.
func (s *Store) Read(ctx context.Context, t wire.Token, path []string) (v codec.Value, found bool, release func(), err error) {
	if s.leases.inMemory(t) {
		v, found, err = s.leases.get(t, path)
		return v, found, func() {}, err
	}
	e, err := s.cache.acquire(ctx, t, nil, func() (v codec.Value, found bool, size int64, err error) {
		if v, found, err = s.leases.get(t, nil); err == nil {
			size = int64(len(v.Bytes()))
			err = s.admission.ReserveBytes(size)
		}
		if err != nil {
			return codec.Value{}, false, 0, err
		}
		return v, found, size, nil
	})
	if err != nil {
		return codec.Value{}, false, nil, err
	}
	v, found = e.value, e.found
	if len(path) > 0 {
		v, found = e.index.Get(path...)
	}
	return v, found, func() { s.cache.release(e) }, nil
}

// Close ends all leases.
func (s *Store) Close() error {
	s.cache.close()
	return s.leases.close()
}

// Hold keeps a result for d, for the node with the id to, and returns the lease that stands
// for the result. If there is no room it returns the result itself.
func (s *Store) Hold(v codec.Value, d time.Duration, coordinator string) codec.Value {
	size := int64(len(v.Bytes()))
	result := &heldResult{coordinator: coordinator}
	onEnd := func() {
		s.mu.Lock()
		delete(s.held, result)
		s.mu.Unlock()
		s.admission.ReleaseResult()
	}
	s.mu.Lock()
	if s.held == nil {
		s.held = make(map[*heldResult]struct{})
	}
	s.held[result] = struct{}{}
	s.mu.Unlock()
	s.admission.HoldResult()
	token, err := s.leases.put(v, d, onEnd)
	if err != nil {
		onEnd()
		return v
	}
	s.mu.Lock()
	result.token = token
	s.mu.Unlock()
	s.cache.evict()
	if coordinator != "" && s.isDead(coordinator) { // dropOf may have been called just before the token was known
		s.Release(token)
	}
	return (&wire.Lease{Node: s.node.ID, Token: token, Size: size}).Value()
}

// NodeDied ends the leases of a coordinator that is dead, and so will not release them.
func (s *Store) NodeDied(node string) {
	var tokens []wire.Token
	s.mu.Lock()
	for result := range s.held {
		if result.coordinator == node {
			tokens = append(tokens, result.token)
		}
	}
	s.mu.Unlock()
	for _, t := range tokens {
		s.Release(t)
	}
}

// OnNodeLeft has f called when a node drains, until stop is called. f must not wait.
func (s *Store) OnNodeLeft(f func(node string)) (stop func()) {
	sub := &subscriber{f}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.subscribers == nil {
		s.subscribers = make(map[*subscriber]struct{})
	}
	s.subscribers[sub] = struct{}{}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.subscribers, sub)
	}
}

// NodeLeft is called when another node drains: requests that this node coordinates take over the results
// that the other one holds.
func (s *Store) NodeLeft(node string) {
	s.mu.Lock()
	all := slices.Collect(maps.Keys(s.subscribers))
	s.mu.Unlock()
	for _, sub := range all {
		sub.onLeft(node)
	}
}

// LeaseTTL is how long a node holds a result that is not renewed. The coordinator renews it
// three times as often, so that two lost renewals do no harm. If the coordinator is gone, or never
// learned of the lease because the answer crossed a cancel, this is all that it costs the holder,
// whatever the deadline.
const LeaseTTL = 30 * time.Second
