package route

import (
	"strings"
	"sync"

	"github.com/mpreg/mpreg/internal/wire"
)

// Home is the node that a table belongs to. A call may run there too, but the table
// does not list what this node offers: it asks for it.
type Home[R any] struct {
	Node *Node

	// Offer returns what this node offers with all of locs. It must not call the table.
	Offer func(function string, locs []string) Own[R]

	// Clock returns the nanoseconds since some moment, never 0. Only a choice that
	// meets an ejected place reads it: reading a clock costs as much as a choice.
	Clock func() int64
}

// Own is what this node itself offers for a query. The zero Own is nothing.
type Own[R any] struct {
	Place      *Place[R] // at [Home.Node]; nil if no offer fits
	Locs       []string  // locs that the function was registered with
	Everywhere bool      // every node has the function, and tables don't list it
}

// Table has what the other nodes offer, and chooses the place that runs a call. It
// keeps the offers of each function by their locs. A choice therefore looks at sets of
// locs and not at nodes, and a change costs only as much as it changes. R is what runs
// a call at a place. The table hands it back, and never looks at it. [New] makes
// tables. A Table is safe for concurrent use.
type Table[R any] struct {
	Arrivals Arrivals // wakes calls that wait for an offer

	home Home[R]

	mu             sync.RWMutex
	functions      map[string]*entry[R]      // by name
	resources      map[string]*resourceSet   // by the key of their locs
	resourcesByLoc map[string][]*resourceSet // by loc: the resource sets that have it

	known known[R]
}

// New returns the table of a node that knows no other node.
func New[R any](home Home[R]) *Table[R] {
	return &Table[R]{home: home}
}

// Changed must be called after each change of what [Home.Offer] returns. All choices
// after that use the new offers.
func (t *Table[R]) Changed() {
	t.known.ownVersion.Add(1)
	t.Arrivals.wakeAll()
}

// Replace replaces what a node offers. before must be the catalog that the table was
// last told, and run runs a call at the node. A nil catalog belongs to a node that
// offers nothing. The table does not keep the catalogs.
func (t *Table[R]) Replace(n *Node, run R, before, after *wire.Catalog) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.exchange(n, run, before, after)
	t.Arrivals.wakeNode(after)
}

// Apply is Replace for a catalog that differs by d from what the node offered before.
// Its cost depends on the size of d alone, unless d sets the resources.
func (t *Table[R]) Apply(n *Node, run R, before *wire.Catalog, d *wire.Delta) {
	if before == nil {
		before = &wire.Catalog{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if d.SetsResources {
		after := before.Apply(d)
		t.exchange(n, run, before, after)
		t.Arrivals.wakeNode(after)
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
		s := t.set(b, o.Name, o.Locs)
		p := s.place(resources, n)
		t.put(s, p, b.placeOf(o, p), resources, resources)
		t.Arrivals.wake(o.Name)
	}
	t.release(resources)
}

// exchange is Replace for a caller that holds mu.
func (t *Table[R]) exchange(n *Node, run R, before, after *wire.Catalog) {
	from, to := t.resourcesOf(before), t.resourcesOf(after)
	var had map[*set[R]]*Place[R] // nil: the new catalog has the place too
	if before != nil && len(before.Functions) > 0 {
		had = make(map[*set[R]]*Place[R], len(before.Functions))
		for i := range before.Functions {
			s := t.find(before.Functions[i].Name, before.Functions[i].Locs)
			if s == nil {
				continue
			}
			if p := s.place(from, n); p != nil {
				had[s] = p
			}
		}
	}
	if after != nil {
		b := newBatch(n, run)
		b.fresh = len(after.Functions) - len(had)
		for i := range after.Functions {
			o := &after.Functions[i]
			s := t.set(b, o.Name, o.Locs)
			p, ok := had[s]
			if ok && p == nil || s.endsWith(to, n) && !ok {
				continue // the catalog has it twice
			}
			t.put(s, p, b.placeOf(o, p), from, to)
			if ok {
				had[s] = nil
			}
		}
	}
	for s, p := range had {
		if p != nil {
			t.remove(s, from, n)
		}
	}
	t.release(from)
	t.release(to)
}

// put replaces the place of a node in a set when the offer or the resources of the node
// have changed. before is nil if the node had no place there. The caller holds mu.
func (t *Table[R]) put(s *set[R], before, after *Place[R], from, to *resourceSet) {
	if before == after && from == to {
		return
	}
	t.known.drop(s.function.name)
	s.add(to, after) // add first, since a set without places is forgotten
	if before != nil {
		t.remove(s, from, before.Node)
	}
}

// remove removes the place of a node from a set, and forgets what is empty then. The
// caller holds mu.
func (t *Table[R]) remove(s *set[R], resources *resourceSet, n *Node) {
	t.known.drop(s.function.name)
	s.remove(resources, n)
	if len(s.groups) > 0 {
		return
	}
	s.function.forget(s)
	if len(s.function.sets) == 0 {
		delete(t.functions, s.function.name)
	}
}

// find returns the set of a function with these locs, or nil. The caller holds mu.
func (t *Table[R]) find(function string, locs []string) *set[R] {
	f := t.functions[function]
	if f == nil {
		return nil
	}
	var few [8]string
	var buffer [128]byte
	return f.sets[string(appendKey(buffer[:0], distinct(few[:0], locs)))]
}

// set returns the set of a function with these locs. If it is new, it has no places
// yet. Then set copies the strings, which are part of a whole catalog: the catalog
// would stay in memory as long as any other node has the function. The caller holds mu.
func (t *Table[R]) set(b *batch[R], function string, locs []string) *set[R] {
	f := t.functions[function]
	if f == nil {
		if t.functions == nil {
			t.functions = make(map[string]*entry[R])
		}
		f = &entry[R]{name: strings.Clone(function), sets: make(map[string]*set[R])}
		t.functions[f.name] = f
	}
	var few [8]string
	var buffer [128]byte
	own := distinct(few[:0], locs)
	key := appendKey(buffer[:0], own)
	s := f.sets[string(key)]
	if s == nil {
		s = b.newSet(f, key, own)
		f.insert(s)
	}
	return s
}
