package route

import (
	"cmp"
	"slices"
)

// functionIndex indexes the targets of one function. Table.mu guards it.
type functionIndex[R any] struct {
	name  string
	sets  map[string]*locSet[R]  // by the key of their locs
	all   setList[R]             // all sets
	byLoc map[string]*setList[R] // by loc: the sets that have it
}

// insert adds a new set.
func (f *functionIndex[R]) insert(s *locSet[R]) {
	f.sets[s.key] = s
	s.indexes = make([]int, 1+len(s.locs))
	s.indexes[0] = f.all.add(s)
	for i, loc := range s.locs {
		l := f.byLoc[loc]
		if l == nil {
			if f.byLoc == nil {
				f.byLoc = make(map[string]*setList[R])
			}
			l = new(setList[R])
			f.byLoc[loc] = l
		}
		s.indexes[i+1] = l.add(s)
	}
}

// remove removes an empty set.
func (f *functionIndex[R]) remove(s *locSet[R]) {
	delete(f.sets, s.key)
	if moved := f.all.remove(s, s.indexes[0]); moved != nil {
		moved.indexes[0] = s.indexes[0]
	}
	for i, loc := range s.locs {
		l := f.byLoc[loc]
		if moved := l.remove(s, s.indexes[i+1]); moved != nil {
			j, _ := slices.BinarySearch(moved.locs, loc)
			moved.indexes[j+1] = s.indexes[i+1]
		}
		if l.count == 0 {
			delete(f.byLoc, loc)
		}
	}
}

// rarest returns the sets that have the most selective loc in want, ignoring locs in
// common. It returns nil if some required loc is in no set.
func (f *functionIndex[R]) rarest(want, common []string) *setList[R] {
	least := &f.all
	for _, loc := range want {
		if slices.Contains(common, loc) {
			continue // node resources may provide it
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

// locSet holds the targets of a function that were registered with the same locs.
// Table.mu guards it; function, key and locs are immutable.
type locSet[R any] struct {
	function *functionIndex[R]
	key      string
	locs     []string   // sorted and unique
	groups   []group[R] // by resources, in any order; none is empty
	indexes  []int      // index in function.all, then in function.byLoc for each of locs
}

// group holds the targets of a set whose nodes have the same resources.
//
// A copy of a group stays valid after Table.mu is released, because targets is
// append-only and is copied on removal.
type group[R any] struct {
	set       *locSet[R]
	resources *resourceSet
	targets   []*Target[R]
	mixed     bool // the targets' shapes differ
}

// has reports whether the set itself has a loc.
func (s *locSet[R]) has(loc string) bool {
	_, ok := slices.BinarySearch(s.locs, loc)
	return ok
}

// group returns the group with the given resources, or nil.
func (s *locSet[R]) group(resources *resourceSet) *group[R] {
	for i := range s.groups {
		if s.groups[i].resources == resources {
			return &s.groups[i]
		}
	}
	return nil
}

// target returns the target of n, or nil.
func (s *locSet[R]) target(resources *resourceSet, n *Node) *Target[R] {
	g := s.group(resources)
	if g == nil {
		return nil
	}
	if i := g.index(n); i >= 0 {
		return g.targets[i]
	}
	return nil
}

func (g *group[R]) index(n *Node) int {
	return slices.IndexFunc(g.targets, func(target *Target[R]) bool { return target.Node == n })
}

// endsWith reports whether the last target of a group belongs to n.
func (s *locSet[R]) endsWith(resources *resourceSet, n *Node) bool {
	g := s.group(resources)
	return g != nil && g.targets[len(g.targets)-1].Node == n
}

func (s *locSet[R]) add(resources *resourceSet, target *Target[R]) {
	g := s.group(resources)
	if g == nil {
		resources.groups++
		s.groups = append(s.groups, group[R]{set: s, resources: resources})
		g = &s.groups[len(s.groups)-1]
	}
	g.targets = append(g.targets, target)
	g.mixed = g.mixed || target.Shape != g.targets[0].Shape
}

// remove removes the target of n, or the older one if there are two.
func (s *locSet[R]) remove(resources *resourceSet, n *Node) {
	g := s.group(resources)
	if g == nil {
		return
	}
	i := g.index(n)
	switch {
	case i < 0:
	case len(g.targets) > 1:
		remaining := make([]*Target[R], 0, min(cap(g.targets), 2*len(g.targets))) // leave capacity for returning nodes
		g.targets = append(append(remaining, g.targets[:i]...), g.targets[i+1:]...)
		first := g.targets[0].Shape
		g.mixed = g.mixed && slices.ContainsFunc(g.targets, func(target *Target[R]) bool { return target.Shape != first })
	default:
		last := &s.groups[len(s.groups)-1]
		*g, *last = *last, group[R]{}
		s.groups = s.groups[:len(s.groups)-1]
		resources.groups--
	}
}

// setList holds sets ordered by their number of locs. The cost of adding or removing one
// does not depend on how many there are.
type setList[R any] struct {
	count int
	sizes []sizedSets[R] // ascending by size; none is empty
}

// sizedSets are sets with the same number of locs.
type sizedSets[R any] struct {
	size int
	sets []*locSet[R]
}

// add adds a set, and returns its index among the sets of its size.
func (l *setList[R]) add(s *locSet[R]) int {
	i, ok := l.size(len(s.locs))
	if !ok {
		l.sizes = slices.Insert(l.sizes, i, sizedSets[R]{size: len(s.locs)})
	}
	sized := &l.sizes[i]
	sized.sets = append(sized.sets, s)
	l.count++
	return len(sized.sets) - 1
}

// remove removes the set at index at among the sets of its size. It returns the set that
// was moved to that index, or nil.
func (l *setList[R]) remove(s *locSet[R], at int) *locSet[R] {
	i, _ := l.size(len(s.locs))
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
