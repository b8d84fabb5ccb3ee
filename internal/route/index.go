package route

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"
)

// maxUnindexed is the number of entries up to which a scan looks at each. Most functions have one offer, and bitmaps
// would take more memory than the offer.
const maxUnindexed = 8

// An Index finds the offers of one function by their locs. It keeps a bitmap of entries per loc, so a query skips to
// the entries that have its rarest loc, and rules out 64 at a time if all its locs are common.
//
// An entry's rank for a query is its number of extra locs, and lower is better. For the query [gpu], the entry [gpu]
// has rank 0, [eu gpu] has rank 1, and [eu] does not match. Entries are grouped by their number of locs, so that a
// search for the best rank can stop early. scan.go has the search.
//
// The zero value is empty. Any number of readers may use it while nothing modifies it.
type Index[V any] struct {
	sizes []sizeClass[V]     // the nonempty size classes, smallest first
	byLoc map[string]*bitmap // the entries with each loc; nil until there are more than maxUnindexed entries
	keys  map[string]int     // the number of locs with each key
	count int
	next  Slot // the slot of the next entry; slots are never reused
}

// A sizeClass holds the entries with the same number of locs.
type sizeClass[V any] struct {
	size    int
	slots   bitmap
	entries [][]entry[V] // entries[i] holds the entries of slots.words[i], in the order of its bits
}

type entry[V any] struct {
	locs  []string
	value V
}

// position returns the index of a slot among the entries of its word, given the slot's bit.
func (w word) position(bit uint64) int { return bits.OnesCount64(w.bits & (bit - 1)) }

// Len returns the number of entries.
func (ix *Index[V]) Len() int { return ix.count }

// Add adds an entry. It retains locs, which must be sorted and unique.
func (ix *Index[V]) Add(locs []string, value V) Slot {
	if ix.byLoc == nil && ix.count == maxUnindexed {
		ix.byLoc = make(map[string]*bitmap)
		for slot, e := range ix.entries() {
			ix.post(e.locs, slot)
		}
	}
	slot := ix.next
	ix.next++
	ix.count++
	ix.countKeys(locs, 1)
	i, ok := ix.findSize(len(locs))
	if !ok {
		ix.sizes = slices.Insert(ix.sizes, i, sizeClass[V]{size: len(locs)})
	}
	class := &ix.sizes[i]
	class.slots.add(slot)
	last := len(class.slots.words) - 1
	if last == len(class.entries) {
		class.entries = append(class.entries, nil)
	}
	class.entries[last] = append(class.entries[last], entry[V]{locs, value})
	if ix.byLoc != nil {
		ix.post(locs, slot)
	}
	return slot
}

func (ix *Index[V]) countKeys(locs []string, change int) {
	for _, loc := range locs {
		key := KeyOf(loc)
		if key == "" {
			continue
		}
		if ix.keys == nil {
			ix.keys = make(map[string]int)
		}
		if ix.keys[key] += change; ix.keys[key] == 0 {
			delete(ix.keys, key)
		}
	}
}

// HasKeyBeyond reports whether some entry has a loc with a key that none of locs has.
func (ix *Index[V]) HasKeyBeyond(locs []string) bool {
	for key := range ix.keys {
		if !NamesKey(locs, key) {
			return true
		}
	}
	return false
}

// post adds slot to the bitmap of each of locs.
func (ix *Index[V]) post(locs []string, slot Slot) {
	for _, loc := range locs {
		b := ix.byLoc[loc]
		if b == nil {
			b = new(bitmap)
			ix.byLoc[loc] = b
		}
		b.add(slot)
	}
}

// Remove removes the entry that was added with locs and got slot.
func (ix *Index[V]) Remove(locs []string, slot Slot) {
	ix.count--
	ix.countKeys(locs, -1)
	i, _ := ix.findSize(len(locs))
	class := &ix.sizes[i]
	w := searchWords(class.slots.words, slot.page())
	at := class.slots.words[w].position(slot.bit())
	class.slots.remove(slot)
	class.entries[w] = slices.Delete(class.entries[w], at, at+1)
	if len(class.entries[w]) == 0 {
		class.entries = slices.Delete(class.entries, w, w+1)
	}
	if class.slots.count == 0 {
		ix.sizes = slices.Delete(ix.sizes, i, i+1)
	}
	if ix.byLoc == nil {
		return
	}
	for _, loc := range locs {
		b := ix.byLoc[loc]
		b.remove(slot)
		if b.count == 0 {
			delete(ix.byLoc, loc)
		}
	}
}

func (ix *Index[V]) findSize(size int) (int, bool) {
	return slices.BinarySearchFunc(ix.sizes, size, func(c sizeClass[V], size int) int { return cmp.Compare(c.size, size) })
}

// Clone returns a copy that later changes to ix do not affect.
func (ix *Index[V]) Clone() *Index[V] {
	clone := &Index[V]{keys: maps.Clone(ix.keys), count: ix.count, next: ix.next}
	for _, class := range ix.sizes {
		entries := make([][]entry[V], len(class.entries))
		for i := range entries {
			entries[i] = slices.Clone(class.entries[i])
		}
		clone.sizes = append(clone.sizes, sizeClass[V]{class.size, class.slots.clone(), entries})
	}
	if ix.byLoc != nil {
		clone.byLoc = make(map[string]*bitmap, len(ix.byLoc))
		for loc, b := range ix.byLoc {
			clone.byLoc[loc] = new(b.clone())
		}
	}
	return clone
}

// entries yields each entry with its slot, in index order; see All.
func (ix *Index[V]) entries() iter.Seq2[Slot, *entry[V]] {
	return func(yield func(Slot, *entry[V]) bool) {
		for _, class := range ix.sizes {
			for i, w := range class.slots.words {
				for j := range class.entries[i] {
					if !yield(Slot(w.page*64)+Slot(bits.TrailingZeros64(w.bits)), &class.entries[i][j]) {
						return
					}
					w.bits &= w.bits - 1
				}
			}
		}
	}
}

// All yields the entries in index order: those with the fewest locs first, and among them the oldest.
func (ix *Index[V]) All() iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, e := range ix.entries() {
			if !yield(e.value) {
				return
			}
		}
	}
}

// Matches yields the entries that have all of locs, in index order. Every entry implicitly has the resources, which
// must be sorted.
func (ix *Index[V]) Matches(locs, resources []string) iter.Seq[V] {
	return func(yield func(V) bool) {
		ix.scan(&filter{locs: locs, resources: resources}, anyRank, func(value V, _ int) int { return continueIf(yield(value)) })
	}
}

// Best returns the first of the matches with the fewest extra locs, or the zero value.
func (ix *Index[V]) Best(locs, resources []string) V {
	best, _ := ix.best(&filter{locs: locs, resources: resources}, anyRank)
	return best
}

// Closest is like Best, but returns the first entry that lacks the fewest of locs.
func (ix *Index[V]) Closest(locs, resources []string) V {
	closest, _ := ix.best(&filter{locs: without(locs, resources), partial: true}, anyRank)
	return closest
}

// best returns the first entry of the lowest rank up to maxRank. The rank is noRank if there is none.
func (ix *Index[V]) best(f *filter, maxRank int) (best V, lowest int) {
	lowest = noRank
	ix.scan(f, maxRank, func(value V, rank int) int {
		best = value
		lowest = rank
		return rank - 1
	})
	return best, lowest
}

// The visitor of a scan returns the highest rank that it still wants. anyRank asks for every further match, and noRank
// ends the scan. noRank is also the rank of an entry that does not match.
const (
	anyRank = math.MaxInt
	noRank  = -1
)

// continueIf returns the bound of a visitor that ignores ranks.
func continueIf(more bool) int {
	if more {
		return anyRank
	}
	return noRank
}
