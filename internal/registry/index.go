package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/route"
)

// offerIndex are the offers of a registry under one name. There may be one for each of many thousand
// datasets, so that no step goes through all of them but to list them.
type offerIndex struct {
	all []*Offer // the one with the fewest locs first, otherwise in the order in which they came

	// Both are nil until there are more than fewOffers.
	byKey map[string]*Offer   // by the key of exactly their locs
	byLoc map[string][]*Offer // by one of their locs, in the same order
}

// maxUnindexed need no index. Most names have one offer, and its index would take more memory than the offer.
const maxUnindexed = 2

// locsKey returns a text that only an equal list of locs has: a loc has no control characters.
func locsKey(locs []string) string { return strings.Join(locs, "\x00") }

// add adds an offer whose locs no other one has.
func (ix *offerIndex) add(o *Offer) {
	ix.all = insertSorted(ix.all, o)
	switch {
	case ix.byKey != nil:
		ix.index(o)
	case len(ix.all) > maxUnindexed:
		ix.byKey, ix.byLoc = make(map[string]*Offer), make(map[string][]*Offer)
		for _, o := range ix.all {
			ix.index(o)
		}
	}
}

func (ix *offerIndex) index(o *Offer) {
	ix.byKey[locsKey(o.Locs)] = o
	for _, loc := range o.Locs {
		ix.byLoc[loc] = insertSorted(ix.byLoc[loc], o)
	}
}

// remove removes an offer.
func (ix *offerIndex) remove(o *Offer) {
	ix.all = deleteSorted(ix.all, o)
	if ix.byKey == nil {
		return
	}
	delete(ix.byKey, locsKey(o.Locs))
	for _, loc := range o.Locs {
		if ix.byLoc[loc] = deleteSorted(ix.byLoc[loc], o); len(ix.byLoc[loc]) == 0 {
			delete(ix.byLoc, loc)
		}
	}
}

// exact returns the offer with these locs and no others, or nil.
func (ix *offerIndex) exact(locs []string) *Offer {
	if ix.byKey != nil {
		return ix.byKey[locsKey(locs)]
	}
	for _, o := range ix.all {
		if slices.Equal(o.Locs, locs) {
			return o
		}
	}
	return nil
}

// compare orders offers by the number of their locs, and then by their age.
func (o *Offer) compare(other *Offer) int {
	return cmp.Or(cmp.Compare(len(o.Locs), len(other.Locs)), cmp.Compare(o.seq, other.seq))
}

func insertSorted(list []*Offer, o *Offer) []*Offer {
	i, _ := slices.BinarySearchFunc(list, o, (*Offer).compare)
	return slices.Insert(list, i, o)
}

func deleteSorted(list []*Offer, o *Offer) []*Offer {
	i, found := slices.BinarySearchFunc(list, o, (*Offer).compare)
	if !found {
		return list
	}
	return slices.Delete(list, i, i+1)
}

// match returns the offer with all of locs that has the fewest others, or nil. common are locs that
// every offer has besides its own.
func (ix *offerIndex) match(locs, resources []string) *Offer {
	candidates := ix.all
	for _, loc := range locs {
		if ix.byLoc == nil || slices.Contains(resources, loc) {
			continue
		}
		if with := ix.byLoc[loc]; len(with) < len(candidates) {
			candidates = with
		}
	}
	var best *Offer
	minExtra := 0
	for _, o := range candidates {
		if best != nil && len(o.Locs)-len(locs) >= minExtra {
			break // those behind have as many locs, or more
		}
		if o.missing(locs, resources) > 0 {
			continue
		}
		if extra := route.ExtraLocs(o.Locs, locs); best == nil || extra < minExtra {
			best, minExtra = o, extra
		}
	}
	return best
}
