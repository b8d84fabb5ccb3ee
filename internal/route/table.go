package route

import (
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/mpreg/mpreg/internal/wire"
)

// Local describes the node that owns a table. It can run calls too, but the table looks
// up its offers instead of storing them.
type Local[R any] struct {
	Node *Node

	// Offer returns the local offer that has all of locs. It must not call the table.
	Offer func(function string, locs []string) LocalOffer[R]

	// Clock returns nanoseconds since an arbitrary epoch, never 0. Reading a clock costs
	// as much as a choice, so it is called only for ejected, unmeasured or stale targets.
	Clock func() int64
}

// LocalOffer is the local node's offer for a query. The zero value means none.
type LocalOffer[R any] struct {
	Target  *Target[R] // on [Local.Node]; nil if no offer matches
	Locs    []string   // locs that the function was registered with
	Builtin bool       // every node has the function, so tables do not list it
}

// Table holds the offers of remote nodes and chooses targets for calls. Offers are
// indexed by locs, so a choice examines loc sets rather than nodes, and an update costs
// time proportional to its size. R is the caller's opaque handle for invoking a target.
// Create a Table with [New]. It is safe for concurrent use.
type Table[R any] struct {
	Waiters Waiters // calls waiting for an offer

	local  Local[R]
	random func() uint64 // drives load balancing; tests substitute a seeded source

	mu             sync.RWMutex
	functions      map[string]*functionIndex[R] // by name
	resources      map[string]*resourceSet      // by the key of their locs
	resourcesByLoc map[string][]*resourceSet    // by loc: the resource sets that have it

	cache routeCache[R]
}

// New returns a table with no remote nodes.
func New[R any](local Local[R]) *Table[R] {
	return &Table[R]{local: local, random: rand.Uint64}
}

// LocalChanged must be called whenever the results of [Local.Offer] change. Subsequent
// choices use the new offers.
func (t *Table[R]) LocalChanged() {
	t.cache.localVersion.Add(1)
	t.Waiters.wakeAll()
}

// Replace replaces a node's offers. before must be the catalog that the table last saw
// for the node, and run is the handle for calling it. A nil catalog is empty. The table
// does not retain the catalogs.
func (t *Table[R]) Replace(n *Node, run R, before, after *wire.Catalog) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.replaceLocked(n, run, before, after)
	t.Waiters.wakeNode(after)
}

// Apply is like Replace, but takes a delta. Its cost depends only on the size of d,
// unless d sets the resources.
func (t *Table[R]) Apply(n *Node, run R, before *wire.Catalog, d *wire.Delta) {
	if before == nil {
		before = &wire.Catalog{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if d.SetsResources {
		after := before.Apply(d)
		t.replaceLocked(n, run, before, after)
		t.Waiters.wakeNode(after)
		return
	}
	resources := t.resourcesOf(before)
	for i := range d.Removed {
		if s := t.find(d.Removed[i].Name, d.Removed[i].Locs); s != nil {
			t.remove(s, resources, n)
		}
	}
	b := newBatch(n, run)
	for i := range d.Added {
		o := &d.Added[i]
		s := t.findOrCreate(b, o.Name, o.Locs)
		target := s.target(resources, n)
		t.put(s, target, b.targetFor(o, target), resources, resources)
		t.Waiters.wake(o.Name)
	}
	t.release(resources)
}

// replaceLocked implements Replace. The caller holds mu.
func (t *Table[R]) replaceLocked(n *Node, run R, before, after *wire.Catalog) {
	from, to := t.resourcesOf(before), t.resourcesOf(after)
	var previous map[*locSet[R]]*Target[R] // a nil value marks a target that is also in after
	if before != nil && len(before.Functions) > 0 {
		previous = make(map[*locSet[R]]*Target[R], len(before.Functions))
		for i := range before.Functions {
			s := t.find(before.Functions[i].Name, before.Functions[i].Locs)
			if s == nil {
				continue
			}
			if target := s.target(from, n); target != nil {
				previous[s] = target
			}
		}
	}
	if after != nil {
		b := newBatch(n, run)
		b.needed = len(after.Functions) - len(previous)
		for i := range after.Functions {
			o := &after.Functions[i]
			s := t.findOrCreate(b, o.Name, o.Locs)
			target, ok := previous[s]
			if ok && target == nil || s.endsWith(to, n) && !ok {
				continue // duplicate offer
			}
			t.put(s, target, b.targetFor(o, target), from, to)
			if ok {
				previous[s] = nil
			}
		}
	}
	for s, target := range previous {
		if target != nil {
			t.remove(s, from, n)
		}
	}
	t.release(from)
	t.release(to)
}

// put replaces a node's target in s if its offer or resources changed. before is nil for
// a new target. The caller holds mu.
func (t *Table[R]) put(s *locSet[R], before, after *Target[R], from, to *resourceSet) {
	if before == after && from == to {
		return
	}
	t.cache.invalidate(s.function.name)
	s.add(to, after) // add first, because an empty set is deleted
	if before != nil {
		t.remove(s, from, before.Node)
	}
}

// remove removes a node's target from s and deletes any index entries left empty. The
// caller holds mu.
func (t *Table[R]) remove(s *locSet[R], resources *resourceSet, n *Node) {
	t.cache.invalidate(s.function.name)
	s.remove(resources, n)
	if len(s.groups) > 0 {
		return
	}
	s.function.remove(s)
	if len(s.function.sets) == 0 {
		delete(t.functions, s.function.name)
	}
}

// find returns the set of a function with these locs, or nil. The caller holds mu.
func (t *Table[R]) find(function string, locs []string) *locSet[R] {
	f := t.functions[function]
	if f == nil {
		return nil
	}
	var buf [8]string
	var keyBuf [128]byte
	return f.sets[string(appendKey(keyBuf[:0], distinct(buf[:0], locs)))]
}

// findOrCreate is like find, but creates an empty set if there is none. It clones the
// strings, which would otherwise pin a whole catalog for as long as any node offers the
// function. The caller holds mu.
func (t *Table[R]) findOrCreate(b *batch[R], function string, locs []string) *locSet[R] {
	f := t.functions[function]
	if f == nil {
		if t.functions == nil {
			t.functions = make(map[string]*functionIndex[R])
		}
		f = &functionIndex[R]{name: strings.Clone(function), sets: make(map[string]*locSet[R])}
		t.functions[f.name] = f
	}
	var buf [8]string
	var keyBuf [128]byte
	offered := distinct(buf[:0], locs)
	key := appendKey(keyBuf[:0], offered)
	s := f.sets[string(key)]
	if s == nil {
		s = b.newSet(f, key, offered)
		f.insert(s)
	}
	return s
}
