package route

import (
	"math"
	"math/rand/v2"
	"slices"
)

// match appends the groups of a function that have all of locs and the fewest extra locs.
// A function may have thousands, so beyond limit it returns a random sample, which is
// enough for a random choice. It does not allocate if dst has capacity for limit groups.
func (t *Table[R]) match(dst []group[R], function string, locs []string, limit int) []group[R] {
	t.mu.RLock()
	defer t.mu.RUnlock()
	f := t.functions[function]
	if f == nil {
		return dst
	}
	if least := f.all.sizes[0].sets; len(locs) == 0 && len(least) == 1 && len(least[0].groups) == 1 {
		return append(dst, least[0].groups[0]) // fast path: homogeneous nodes
	}
	return t.search(dst, f, locs, limit)
}

// search implements match. The caller holds mu for reading.
func (t *Table[R]) search(dst []group[R], f *functionIndex[R], locs []string, limit int) []group[R] {
	var buf, scratch [8]string
	var covering [8]*resourceSet
	want := distinct(buf[:0], locs)
	common := scratch[:0] // wanted locs that are resources of some nodes
	for _, loc := range want {
		if len(t.resourcesByLoc[loc]) > 0 {
			common = append(common, loc)
		}
	}
	x := search[R]{want: want, limit: limit}
	if len(common) <= maxExactResources && 1<<len(common) < f.all.count {
		if dst = x.findExact(dst, f, common); len(dst) > 0 {
			return dst
		}
		x.floor = 1
	}
	if len(common) < len(want) {
		return x.scan(dst, f.rarest(want, common), nil)
	}
	for i, loc := range want {
		dst = x.scan(dst, f.byLoc[loc], want[:i])
	}
	if x.covering = t.resourcesWith(covering[:0], want); len(want) == 0 || len(x.covering) > 0 {
		dst = x.scan(dst, &f.all, want)
	}
	return dst
}

// maxExactResources limits how many wanted locs may be resources for findExact to be
// used: n of them take 2^n lookups.
const maxExactResources = 6

// search finds the groups with all wanted locs and the fewest extra locs.
type search[R any] struct {
	want     []string // sorted and unique
	limit    int
	covering []*resourceSet // resource sets that have all of want; if the slice is full, there may be more
	floor    int            // lower bound on the extra locs of any set
	minExtra int            // extra locs of the groups found so far
}

// findExact finds the sets with no extra locs: those that have exactly the wanted locs,
// minus any that node resources provide.
func (x *search[R]) findExact(dst []group[R], f *functionIndex[R], common []string) []group[R] {
	var keyBuf [256]byte
	var buf [maxExactResources]string
	for lacking := range 1 << len(common) {
		key, need, c := keyBuf[:0], buf[:0], 0
		for i, loc := range x.want {
			if c < len(common) && common[c] == loc {
				c++
				if lacking>>(c-1)&1 == 1 {
					need = append(need, loc)
					continue
				}
			}
			key = appendKey(key, x.want[i:i+1])
		}
		if s := f.sets[string(key)]; s != nil {
			dst = x.collect(dst, s, 0, need)
		}
	}
	return dst
}

// scan finds the sets in list with the fewest extra locs, skipping those with a loc in
// without. It visits small sets first and stops early, because a set has at most
// len(want) - len(without) wanted locs and the rest are extra.
func (x *search[R]) scan(dst []group[R], list *setList[R], without []string) []group[R] {
	if list == nil {
		return dst
	}
	var buf [8]string
	for i := range list.sizes {
		size, sets := list.sizes[i].size, list.sizes[i].sets
		floor := max(x.floor, size-(len(x.want)-len(without)))
		w := newWalk(len(sets), x.limit)
		for range sets {
			if len(dst) > 0 && (x.minExtra < floor || x.minExtra == floor && len(dst) >= x.limit) {
				return dst
			}
			s := sets[w.next()]
			need := appendMissing(buf[:0], s.locs, x.want)
			extra := size - (len(x.want) - len(need))
			if (len(dst) == 0 || extra <= x.minExtra) && !slices.ContainsFunc(without, s.has) {
				dst = x.collect(dst, s, extra, need)
			}
		}
	}
	return dst
}

// collect appends the groups of s whose resources include need.
func (x *search[R]) collect(dst []group[R], s *locSet[R], extra int, need []string) []group[R] {
	if len(need) == len(x.want) && len(x.covering) > 0 && len(x.covering) < cap(x.covering) {
		for _, resources := range x.covering {
			if g := s.group(resources); g != nil {
				dst = x.add(dst, g, extra)
			}
		}
		return dst
	}
	w := newWalk(len(s.groups), x.limit)
	for range s.groups {
		if g := &s.groups[w.next()]; g.resources.has(need) {
			dst = x.add(dst, g, extra)
			if x.minExtra == extra && len(dst) >= x.limit {
				break
			}
		}
	}
	return dst
}

func (x *search[R]) add(dst []group[R], g *group[R], extra int) []group[R] {
	if len(dst) == 0 || extra < x.minExtra {
		dst, x.minExtra = dst[:0], extra
	}
	if len(dst) >= x.limit {
		return dst
	}
	return append(dst, *g)
}

// walk is a permutation of n indexes. Its stride separates adjacent entries, so that a
// sample does not come from a single node.
type walk struct{ at, step, n int }

// newWalk returns a walk from a random index, or a sequential one if n is within limit.
func newWalk(n, limit int) walk {
	const prime = math.MaxInt32 // a prime stride visits every index unless it divides n
	w := walk{0, 1, n}
	if n > limit {
		w.at = rand.IntN(n)
		w.step = max(prime%n, 1)
	}
	return w
}

func (w *walk) next() int {
	at := w.at
	if w.at += w.step; w.at >= w.n {
		w.at -= w.n
	}
	return at
}
