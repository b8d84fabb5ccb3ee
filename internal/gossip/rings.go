package gossip

import (
	"cmp"
	"slices"
	"strings"
)

const (
	// ringCount rings with two neighbors each form an expander: a few failures cannot
	// isolate a small group, and updates reach all nodes in about log N hops.
	ringCount = 4

	// maxMeshSize is the largest cluster that forms a full mesh. 15 links are cheap and
	// keep all nodes one hop apart.
	maxMeshSize = 16
)

// rings holds the live, dialable nodes, in a different order on each ring.
type rings [ringCount][]ringEntry

type ringEntry struct {
	hash uint64
	r    *record
}

func (p ringEntry) compare(q ringEntry) int {
	if c := cmp.Compare(p.hash, q.hash); c != 0 {
		return c
	}
	return strings.Compare(p.r.id, q.r.id)
}

func ringEntryOf(r *record, ring int) ringEntry {
	return ringEntry{mix(r.key + uint64(ring+1)*golden), r}
}

func (rs *rings) add(r *record) {
	for i := range rs {
		p := ringEntryOf(r, i)
		at, _ := slices.BinarySearchFunc(rs[i], p, ringEntry.compare)
		rs[i] = slices.Insert(rs[i], at, p)
	}
}

func (rs *rings) remove(r *record) {
	for i := range rs {
		if at, ok := slices.BinarySearchFunc(rs[i], ringEntryOf(r, i), ringEntry.compare); ok {
			rs[i] = slices.Delete(rs[i], at, at+1)
		}
	}
}

// neighbors appends the distinct predecessors and successors of r on all rings to dst. r
// need not be on the rings. Nodes that match skip, which may be nil, are bypassed.
func (rs *rings) neighbors(dst []*record, r *record, skip func(*record) bool) []*record {
	start := len(dst)
	for i, ring := range rs {
		at, found := slices.BinarySearchFunc(ring, ringEntryOf(r, i), ringEntry.compare)
		after := at
		if found {
			after++
		}
		for _, step := range [...]struct{ from, by int }{{after, 1}, {at - 1, -1}} {
			n := nearest(ring, r, step.from, step.by, skip)
			if n != nil && !slices.Contains(dst[start:], n) {
				dst = append(dst, n)
			}
		}
	}
	return dst
}

// nearest walks the ring once and returns the first node that is neither r nor skipped,
// or nil.
func nearest(ring []ringEntry, r *record, from, by int, skip func(*record) bool) *record {
	for range ring {
		n := ring[(from+len(ring))%len(ring)].r
		if n != r && (skip == nil || !skip(n)) {
			return n
		}
		from = (from + by) % len(ring)
	}
	return nil
}

// monitors appends the nodes that monitor r to dst. Nodes with the same view get the
// same result.
func (v *view) monitors(dst []*record, r *record) []*record {
	if v.live > maxMeshSize {
		return v.rings.neighbors(dst, r, nil)
	}
	for _, o := range v.sorted {
		if o != r && o.live() && (o.dialable() || r.dialable()) {
			dst = append(dst, o)
		}
	}
	return dst
}
