package route

import (
	"cmp"
	"slices"
)

// entry is a function in the table, with the places where it can run. The mu of the
// table guards it.
type entry[R any] struct {
	name  string
	sets  map[string]*set[R]     // by the key of their own locs
	all   setList[R]             // all sets
	byLoc map[string]*setList[R] // by loc: the sets that have it
}

// insert adds a new set.
func (f *entry[R]) insert(s *set[R]) {
	f.sets[s.key] = s
	s.at = make([]int, 1+len(s.own))
	s.at[0] = f.all.add(s)
	for i, loc := range s.own {
		l := f.byLoc[loc]
		if l == nil {
			if f.byLoc == nil {
				f.byLoc = make(map[string]*setList[R])
			}
			l = new(setList[R])
			f.byLoc[loc] = l
		}
		s.at[i+1] = l.add(s)
	}
}

// forget removes a set that has no places any more.
func (f *entry[R]) forget(s *set[R]) {
	delete(f.sets, s.key)
	if moved := f.all.remove(s, s.at[0]); moved != nil {
		moved.at[0] = s.at[0]
	}
	for i, loc := range s.own {
		l := f.byLoc[loc]
		if moved := l.remove(s, s.at[i+1]); moved != nil {
			j, _ := slices.BinarySearch(moved.own, loc)
			moved.at[j+1] = s.at[i+1]
		}
		if l.count == 0 {
			delete(f.byLoc, loc)
		}
	}
}

// rarest looks at the locs of want that are not in common. For the one that the fewest
// sets have, it returns these sets. It returns nil if no set has one of these locs,
// since then no set can have them all.
func (f *entry[R]) rarest(want, common []string) *setList[R] {
	least := &f.all
	for _, loc := range want {
		if slices.Contains(common, loc) {
			continue // a set may lack it, if the resources of its nodes have it
		}
		l := f.byLoc[loc]
		if l == nil {
			return nil
		}
		if l.count < least.count {
			least = l
		}
	}
	return least
}

// set has the places of a function that were registered with the same locs. The mu of
// the table guards it, except for function, key and own, which never change.
type set[R any] struct {
	function *entry[R]
	key      string
	own      []string   // sorted, each once
	groups   []group[R] // by resources, in any order; none is empty
	at       []int      // index of the set in function.all, then in function.byLoc of each loc in own
}

// group has the places of a set at nodes with the same resources.
//
// A copy of a group may still be read after mu was released: places only grows beyond
// the end of all copies, and loses a place by being copied.
type group[R any] struct {
	set       *set[R]
	resources *resourceSet
	places    []*Place[R]
	mixed     bool // not all places have the same shape
}

// has reports whether the set itself has a loc.
func (s *set[R]) has(loc string) bool {
	_, ok := slices.BinarySearch(s.own, loc)
	return ok
}

// group returns the group at nodes with the given resources, or nil.
func (s *set[R]) group(resources *resourceSet) *group[R] {
	for i := range s.groups {
		if s.groups[i].resources == resources {
			return &s.groups[i]
		}
	}
	return nil
}

// place returns the place of a node, or nil.
func (s *set[R]) place(resources *resourceSet, n *Node) *Place[R] {
	g := s.group(resources)
	if g == nil {
		return nil
	}
	if i := g.index(n); i >= 0 {
		return g.places[i]
	}
	return nil
}

func (g *group[R]) index(n *Node) int {
	return slices.IndexFunc(g.places, func(p *Place[R]) bool { return p.Node == n })
}

// endsWith reports whether the last place of a group belongs to node n.
func (s *set[R]) endsWith(resources *resourceSet, n *Node) bool {
	g := s.group(resources)
	return g != nil && g.places[len(g.places)-1].Node == n
}

func (s *set[R]) add(resources *resourceSet, p *Place[R]) {
	g := s.group(resources)
	if g == nil {
		resources.groups++
		s.groups = append(s.groups, group[R]{set: s, resources: resources})
		g = &s.groups[len(s.groups)-1]
	}
	g.places = append(g.places, p)
	g.mixed = g.mixed || p.Shape != g.places[0].Shape
}

// remove removes the place of a node. If the node has two, it removes the one that was
// added first.
func (s *set[R]) remove(resources *resourceSet, n *Node) {
	g := s.group(resources)
	if g == nil {
		return
	}
	i := g.index(n)
	switch {
	case i < 0:
	case len(g.places) > 1:
		left := make([]*Place[R], 0, min(cap(g.places), 2*len(g.places))) // with room for nodes that come back
		g.places = append(append(left, g.places[:i]...), g.places[i+1:]...)
		first := g.places[0].Shape
		g.mixed = g.mixed && slices.ContainsFunc(g.places, func(p *Place[R]) bool { return p.Shape != first })
	default:
		last := &s.groups[len(s.groups)-1]
		*g, *last = *last, group[R]{}
		s.groups = s.groups[:len(s.groups)-1]
		resources.groups--
	}
}

// setList has sets, ordered by how many locs they have. To add or remove a set takes
// the same time among thousands as among two.
type setList[R any] struct {
	count int
	sizes []sizedSets[R] // ascending by size; none is empty
}

// sizedSets are sets with the same number of locs.
type sizedSets[R any] struct {
	size int
	sets []*set[R]
}

// add adds a set, and returns its index among the sets of its size.
func (l *setList[R]) add(s *set[R]) int {
	i, ok := l.size(len(s.own))
	if !ok {
		l.sizes = slices.Insert(l.sizes, i, sizedSets[R]{size: len(s.own)})
	}
	sized := &l.sizes[i]
	sized.sets = append(sized.sets, s)
	l.count++
	return len(sized.sets) - 1
}

// remove removes the set with index at among the sets of its size. It returns the set
// that has that index now, or nil if none has.
func (l *setList[R]) remove(s *set[R], at int) *set[R] {
	i, _ := l.size(len(s.own))
	sized := &l.sizes[i]
	last := len(sized.sets) - 1
	moved := sized.sets[last]
	sized.sets[at], sized.sets[last] = moved, nil
	sized.sets = sized.sets[:last]
	l.count--
	if last == 0 {
		l.sizes = slices.Delete(l.sizes, i, i+1)
	}
	if moved == s {
		return nil
	}
	return moved
}

func (l *setList[R]) size(n int) (int, bool) {
	return slices.BinarySearchFunc(l.sizes, n, func(s sizedSets[R], n int) int { return cmp.Compare(s.size, n) })
}
