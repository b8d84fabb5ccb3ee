package registry

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/route"
)

// maxUnindexed is the number of offers up to which an offerIndex has no maps. Most names have one
// offer, and the maps would take more memory than the offer.
const maxUnindexed = 2

// offerIndex holds the offers that share a name. There may be thousands, such as one per dataset,
// so lookups avoid scanning them.
type offerIndex struct {
	all []*Offer // sorted by Offer.compare

	// Both maps are nil until there are more than maxUnindexed offers.
	byKey map[string]*Offer   // by locsKey
	byLoc map[string][]*Offer // by each loc, sorted like all

	// snapshot is an immutable copy for lookups without a lock. A change removes it.
	snapshot      atomic.Pointer[offerIndex]
	lockedLookups atomic.Int64 // since the last change
}

// countLockedLookup takes a new snapshot once there have been as many lookups without one as there are offers.
// That spreads its cost, however changes and lookups alternate. The registry is locked for reading.
func (ix *offerIndex) countLockedLookup() {
	if ix.lockedLookups.Add(1) != int64(len(ix.all)) {
		return
	}
	snapshot := &offerIndex{all: slices.Clone(ix.all), byLoc: maps.Clone(ix.byLoc)}
	for loc, offers := range snapshot.byLoc {
		snapshot.byLoc[loc] = slices.Clone(offers)
	}
	ix.snapshot.Store(snapshot)
}

func (ix *offerIndex) dropSnapshot() {
	ix.snapshot.Store(nil)
	ix.lockedLookups.Store(0)
}

// add inserts an offer, whose set of locs must be unique.
func (ix *offerIndex) add(o *Offer) {
	ix.dropSnapshot()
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

func (ix *offerIndex) remove(o *Offer) {
	ix.dropSnapshot()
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

// exact returns the offer with exactly these sorted locs, or nil.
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

// match returns the offer that has all of locs and the fewest others, or nil. Every offer
// implicitly has the resources.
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
			break // later candidates have at least as many locs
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

// locsKey returns a map key for locs. It is unambiguous because locs contain no control characters.
func locsKey(locs []string) string { return strings.Join(locs, "\x00") }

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
