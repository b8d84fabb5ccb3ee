package route

import "math/bits"

// A scan goes through an Index from the entries with the fewest locs to those with the most, one page of 64 slots at a
// time. It intersects the bitmaps of the wanted locs to find the page's candidates, and computes the exact rank only
// for those. The visitor lowers maxRank as it finds matches. The scan ends once the floor, the best rank that entries
// of the current size can have, exceeds maxRank.

// A filter selects and ranks the entries of an [Index]. This is the matching rule: an entry matches if its locs and the
// resources cover the wanted locs, and its rank is its number of extra locs.
type filter struct {
	// locs are the wanted locs.
	locs []string
	// resources are locs that every entry is taken to have. They must be sorted.
	resources []string
	// within, if not nil, restricts the scan to these entries. It works only once Index.byLoc exists.
	within *bitmap
	// partial makes every entry match, ranked by the number of wanted locs that it lacks. locs must then be unique.
	partial bool
}

// rank returns the rank of an entry with the offered locs, or noRank if it does not match.
func (f *filter) rank(offered []string) int {
	switch {
	case f.partial:
		return countMissing(f.locs, offered, nil)
	case countMissing(f.locs, offered, f.resources) > 0:
		return noRank
	}
	return ExtraLocs(offered, f.locs)
}

// floor returns the lowest rank of an entry with size locs, of which at most hits are wanted.
func (f *filter) floor(size, hits int) int {
	if f.partial {
		return len(f.locs) - hits
	}
	return size - hits
}

// requires reports whether an entry must have the wanted loc among its own locs in order to match.
func (f *filter) requires(loc string) bool { return !f.partial && !contains(f.resources, loc) }

// A plan holds the bitmaps that decide a scan. If the index has none, every entry is a candidate.
type plan struct {
	required []cursor // a match must be in every required bitmap
	optional []cursor // a match's rank rises by one for each optional bitmap that lacks it
	hits     int      // the most wanted locs that an entry can have
}

// scan visits the entries that match f with a rank of at most maxRank, in index order. visit returns the new maxRank.
func (ix *Index[V]) scan(f *filter, maxRank int, visit func(value V, rank int) int) {
	if ix.byLoc == nil {
		ix.scanSizes(f, &plan{hits: len(f.locs)}, maxRank, visit)
		return
	}
	var buf [8]string
	required := make([]cursor, 0, 4)
	optional := make([]cursor, 0, 4)
	for _, loc := range distinct(buf[:0], f.locs) {
		switch b := ix.byLoc[loc]; {
		case b == nil && f.requires(loc):
			return
		case b == nil: // no entry has this optional loc, so it cannot tell entries apart
		case f.requires(loc):
			required = append(required, cursor{words: b.words})
		default:
			optional = append(optional, cursor{words: b.words})
		}
	}
	hits := len(required) + len(optional)
	if f.within != nil {
		required = append(required, cursor{words: f.within.words})
	}
	ix.scanSizes(f, &plan{required, optional, hits}, maxRank, visit)
}

// scanSizes scans the size classes in ascending order, until no larger entry can have a rank within maxRank.
func (ix *Index[V]) scanSizes(f *filter, p *plan, maxRank int, visit func(V, int) int) {
	for i := range ix.sizes {
		class := &ix.sizes[i]
		if max(f.floor(class.size, p.hits), 0) > maxRank {
			return
		}
		p.rewind()
		maxRank = class.scan(f, p, maxRank, visit)
	}
}

// scan is [Index.scan] for one size. It returns the final maxRank.
func (c *sizeClass[V]) scan(f *filter, p *plan, maxRank int, visit func(V, int) int) int {
	floor := f.floor(c.size, p.hits)
	words := c.slots.words
	for i := 0; i < len(words); {
		w := words[i]
		slack := min(maxRank, floor+len(p.optional)) - floor // how many optional locs an entry may lack
		candidates, next := p.candidates(w.page, slack)
		for candidates &= w.bits; candidates != 0; candidates &= candidates - 1 {
			e := &c.entries[i][w.position(1<<bits.TrailingZeros64(candidates))]
			if rank := f.rank(e.locs); rank != noRank && rank <= maxRank {
				maxRank = visit(e.value, rank)
			}
			if maxRank < max(floor, 0) {
				return maxRank
			}
		}
		i++
		if i < len(words) && words[i].page < next {
			i += searchWords(words[i:], next)
		}
	}
	return maxRank
}

// candidates returns the slots of a page that may match with a rank of at most slack above the floor, and the next page
// that may have any.
func (p *plan) candidates(page uint64, slack int) (slots, next uint64) {
	slots, next = intersect(p.required, page)
	if slots == 0 || len(p.optional) == 0 {
		return slots, next
	}
	most, following := intersectMost(p.optional, page, slack)
	return slots & most, max(next, following)
}

// rewind moves all cursors back to the first page, for the next size class.
func (p *plan) rewind() {
	for i := range p.required {
		p.required[i].at = 0
	}
	for i := range p.optional {
		p.optional[i].at = 0
	}
}

// estimate returns an upper bound on the number of entries that match f.
func (ix *Index[V]) estimate(f *filter) int {
	n := ix.count
	for _, loc := range f.locs {
		if ix.byLoc == nil || !f.requires(loc) {
			continue
		}
		b := ix.byLoc[loc]
		if b == nil {
			return 0
		}
		n = min(n, b.count)
	}
	return n
}

// mayHave reports false only if no entry has a loc.
func (ix *Index[V]) mayHave(loc string) bool { return ix.byLoc == nil || ix.byLoc[loc] != nil }
