package registry

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/route"
)

// offerIndex holds the offers that share a name. There may be thousands, such as one per dataset.
type offerIndex struct {
	route.Index[*Offer]

	// snapshot is an immutable copy for lookups without a lock. A change removes it.
	snapshot      atomic.Pointer[route.Index[*Offer]]
	lockedLookups atomic.Int64 // since the last change
}

// countLockedLookup takes a new snapshot once there have been as many lookups without one as there are offers.
// That spreads its cost, however changes and lookups alternate. The registry is locked for reading.
func (ix *offerIndex) countLockedLookup() {
	if ix.lockedLookups.Add(1) == int64(ix.Len()) {
		ix.snapshot.Store(ix.Clone())
	}
}

func (ix *offerIndex) dropSnapshot() {
	ix.snapshot.Store(nil)
	ix.lockedLookups.Store(0)
}

// add inserts an offer, whose set of locs must be unique.
func (ix *offerIndex) add(o *Offer) {
	ix.dropSnapshot()
	o.slot = ix.Add(o.Locs, o)
}

func (ix *offerIndex) remove(o *Offer) {
	ix.dropSnapshot()
	ix.Remove(o.Locs, o.slot)
}

// exact returns the offer with exactly these sorted locs, or nil.
func (ix *offerIndex) exact(locs []string) *Offer {
	if o := ix.Best(locs, nil); o != nil && slices.Equal(o.Locs, locs) {
		return o
	}
	return nil
}

// locsKey returns a map key for locs. It is unambiguous because locs contain no control characters.
func locsKey(locs []string) string { return strings.Join(locs, "\x00") }
