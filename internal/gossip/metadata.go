package gossip

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxPushedDeltas and maxPushedBytes limit the deltas attached to one record. Records
	// are pushed on every link, so larger changes are cheaper to pull once.
	maxPushedDeltas = 32
	maxPushedBytes  = 4 << 10

	// maxTrailingDeltas and maxTrailingBytes limit the deltas that are sent behind a
	// snapshot. They keep a response within the limits of the wire format.
	maxTrailingDeltas = 32
	maxTrailingBytes  = 64 << 10

	// deltaOverhead is the memory that a delta takes in addition to its text.
	deltaOverhead = 32
)

// metadata is the local copy of a node's encoded offers. The zero value means none.
//
// Deltas are merged into the snapshot once they are as large as it is, so the cost of
// merging is proportional to the size of the changes. As many bytes of them are kept
// after that, for peers that missed them; a peer that is further behind is better served
// with the snapshot.
//
// Elements of the slices are never overwritten, so callers may hold on to them.
type metadata struct {
	version     uint64
	incarnation int64    // the node's incarnation when the snapshot arrived
	parts       []string // a snapshot followed by deltas
	unmerged    int      // size of the deltas in parts, with their overhead
	recent      []string // the deltas leading to version, one per version, oldest first

	list      *sharedList   // the snapshot's functions, which parts then lacks; nil if they are not shared
	changedAt time.Duration // when parts last grew; never once mergeSettled has dealt with them
}

// newMetadata returns the metadata that consists of parts.
func newMetadata(version uint64, incarnation int64, parts []string) metadata {
	md := metadata{version: version - uint64(len(parts)-1), incarnation: incarnation, parts: []string{parts[0]}}
	md.append(parts[1:]...)
	return md
}

// append adds the deltas of the next versions.
func (md *metadata) append(deltas ...string) {
	md.version += uint64(len(deltas))
	md.parts = append(md.parts, deltas...)
	md.recent = append(md.recent, deltas...)
	md.unmerged += totalLen(deltas) + deltaOverhead*len(deltas)
}

// budget returns the size up to which deltas are preferable to the snapshot.
func (md *metadata) budget() int { return max(len(md.parts[0])+md.listSize(), maxPushedBytes) }

// size returns the size of the snapshot and the unmerged deltas.
func (md *metadata) size() int { return totalLen(md.parts) + md.listSize() }

func (md *metadata) listSize() int {
	if md.list == nil {
		return 0
	}
	return md.list.Size()
}

// deltasSince returns the deltas from version to the current version, or nil if some are
// missing or they exceed the limits.
func (md *metadata) deltasSince(version uint64, maxCount, maxBytes int) []string {
	n := md.version - version
	if version >= md.version || n > uint64(min(len(md.recent), maxCount)) {
		return nil
	}
	deltas := slices.Clip(md.recent[uint64(len(md.recent))-n:])
	if totalLen(deltas) > maxBytes {
		return nil
	}
	return deltas
}

// compact replaces the parts with their merged snapshot, and forgets the oldest deltas.
func (md *metadata) compact(list *sharedList, snapshot string) {
	md.list = list
	md.parts = []string{snapshot}
	md.unmerged = 0
	first, size := len(md.recent), 0
	for ; first > 0; first-- {
		size += len(md.recent[first-1]) + deltaOverhead
		if size > md.budget() {
			break
		}
	}
	md.recent = slices.Clone(md.recent[first:])
}

// fitsResponse reports whether the parts can be sent without merging them.
func (md *metadata) fitsResponse() bool {
	return len(md.parts) <= 1+maxTrailingDeltas && totalLen(md.parts[1:]) <= maxTrailingBytes
}

func totalLen(texts []string) int {
	n := 0
	for _, t := range texts {
		n += len(t)
	}
	return n
}

// base returns the metadata version to which the node's deltas can be applied, or 0. The
// versions of different incarnations are unrelated.
func (r *record) base() uint64 {
	if r.meta.incarnation != r.stamp.Incarnation {
		return 0
	}
	return r.meta.version
}

// syncMetadata updates the metadata of r to the version in h, by applying deltas or
// starting a pull.
func (m *Machine) syncMetadata(r *record, h *wire.Record, from *link) {
	if r.meta.version >= h.MetadataVersion {
		return
	}
	pushable := len(h.Deltas) <= maxPushedDeltas && totalLen(h.Deltas) <= maxPushedBytes
	if pushable && m.applyDeltas(r, h.MetadataVersion, h.Deltas) {
		m.finishPull(r)
		return
	}
	m.startPull(r, from)
}

// applyDeltas applies those of the deltas leading to version that are new. It reports
// false if none is, or if they leave a gap.
func (m *Machine) applyDeltas(r *record, version uint64, deltas []string) bool {
	base := r.base()
	if base == 0 || version <= base || version-base > uint64(len(deltas)) {
		return false
	}
	deltas = deltas[uint64(len(deltas))-(version-base):]
	m.emit(Event{Kind: Updated, ID: r.id, MetadataChanged: true, Deltas: deltas})
	m.appendDeltas(r, deltas...)
	return true
}

// appendDeltas adds the deltas of the next versions of r's metadata.
func (m *Machine) appendDeltas(r *record, deltas ...string) {
	r.meta.append(deltas...)
	r.meta.changedAt = m.now
	if r.meta.unmerged > r.meta.budget() {
		m.compact(r)
	}
}

// compact merges the parts of r's metadata, and reports whether that was possible. If it
// was not, another node's metadata is dropped, to be pulled from a node that can merge it.
func (m *Machine) compact(r *record) bool {
	merged := m.mergeParts(r)
	if !merged && r != m.self {
		m.setMetadata(r, metadata{})
	}
	return merged
}

// mergeParts is like compact, but keeps metadata that cannot be merged.
func (m *Machine) mergeParts(r *record) bool {
	md := r.meta
	parts, err := md.wholeParts()
	if err != nil {
		return false
	}
	snapshot, err := m.merge(parts)
	if err != nil {
		return false
	}
	md.compact(m.lists.split(snapshot))
	m.setMetadata(r, md)
	m.out.Merged = append(m.out.Merged, r.id)
	return true
}

// CompactLargest merges the largest metadata that has pending deltas. Small deltas may have removed most of a snapshot,
// whose memory only a merge frees. It takes one at a time, because merging is slow.
func (m *Machine) CompactLargest() {
	var largest *record
	size := maxPushedBytes
	for _, r := range m.view.sorted {
		if len(r.meta.parts) > 1 && r.meta.size() > size {
			largest = r
			size = r.meta.size()
		}
	}
	if largest != nil {
		m.mergeParts(largest)
	}
}

// UpdateMetadata publishes a change of the local metadata.
func (m *Machine) UpdateMetadata(now time.Duration, delta string) {
	m.setTime(now)
	if m.leaving() {
		return
	}
	m.appendDeltas(m.self, delta)
	m.publishMetadata()
}

// ReplaceMetadata publishes new local metadata, which every node has to pull in full.
func (m *Machine) ReplaceMetadata(now time.Duration, snapshot string) {
	m.setTime(now)
	if m.leaving() {
		return
	}
	m.setParts(m.self, m.self.meta.version+1, snapshot)
	m.publishMetadata()
}

// publishMetadata announces the local metadata, whose version has just been incremented.
func (m *Machine) publishMetadata() {
	version := m.self.meta.version
	m.announce(m.self.stamp, version, wire.Alive)
	m.broadcast(m.self, nil, version-1)
}
