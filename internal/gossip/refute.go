package gossip

import (
	"github.com/mpreg/mpreg/internal/wire"
)

// maxRefutations is the burst limit for refutations. Each tick allows one more, for the
// claim that was deferred. Without a limit, a duplicate ID or forged records would flood
// the network.
const maxRefutations = 8

// handleSelfRecord processes a received record about the local node. Its name and URLs
// are never adopted.
func (m *Machine) handleSelfRecord(h *wire.Record, from *link) {
	if !m.self.olderThan(h) {
		if h.Stamp == m.self.stamp {
			delete(from.updates, h.ID)
		}
		m.supersedeMetadata(h)
		return
	}
	if m.isForeign(h.Stamp) {
		m.warn(IDConflict, h.ID, from.id)
	}
	m.refute(h.Stamp, h.MetadataVersion)
}

// refute announces an alive stamp that supersedes stamp, a tombstone or another process's
// stamp. metaVersion is the metadata version that came with it, or 0.
func (m *Machine) refute(stamp wire.Stamp, metaVersion uint64) {
	self := m.self
	if m.leaving() || stamp.Compare(self.stamp) < 0 || stamp == self.stamp && metaVersion <= self.announced {
		return
	}
	if m.refutations >= maxRefutations {
		if stamp.Compare(m.deferredStamp) > 0 {
			m.deferredStamp = stamp
		}
		m.deferredMetaVersion = max(m.deferredMetaVersion, metaVersion)
		return
	}
	version := self.meta.version
	if m.isForeign(stamp) {
		stamp, version = m.skipIncarnation(stamp, metaVersion)
	}
	if !m.announce(stamp, version, wire.Alive) {
		return
	}
	if version != self.meta.version {
		self.meta.version, self.meta.recent = version, nil
	}
	m.refutations++
	m.counters.refutations++
	m.broadcast(self, nil, version)
}

// supersedeMetadata raises the local metadata version above that of a previous
// incarnation, whose version may be ahead of the clock, for example if the clock was set
// back. Peers would otherwise treat the old metadata as current.
func (m *Machine) supersedeMetadata(h *wire.Record) {
	self := m.self
	if m.leaving() || h.Stamp.Incarnation >= self.stamp.Incarnation || h.MetadataVersion < self.meta.version || h.MetadataVersion >= wire.MaxMetadataVersion {
		return
	}
	version := min(h.MetadataVersion+incarnationGap, wire.MaxMetadataVersion)
	if !m.announce(self.stamp, version, wire.Alive) {
		return
	}
	self.meta.version, self.meta.recent = version, nil
	m.broadcast(self, nil, version)
}

// isForeign reports whether a stamp above the local one was issued by another process, as
// opposed to being a tombstone of this incarnation.
func (m *Machine) isForeign(stamp wire.Stamp) bool {
	return stamp.Incarnation > m.self.stamp.Incarnation || stamp.State != wire.Dead
}

// incarnationGap is how far a node jumps past a conflicting incarnation. The gap covers
// stamps and metadata versions it has not seen, so that peers never mix the metadata or
// deltas of the two.
const incarnationGap = 1 << 16

// skipIncarnation returns a stamp and a metadata version beyond those of a conflicting
// incarnation. The gap shrinks near the maximum values.
func (m *Machine) skipIncarnation(stamp wire.Stamp, metaVersion uint64) (wire.Stamp, uint64) {
	used := max(stamp.Incarnation, int64(min(metaVersion, wire.MaxMetadataVersion)))
	if next := min(used+incarnationGap, wire.MaxIncarnation); next > used {
		return wire.Stamp{Incarnation: next - 1, Version: wire.MaxVersion}, uint64(next)
	}
	if metaVersion >= wire.MaxMetadataVersion {
		m.warn(StampExhausted, m.self.id, "")
	}
	return stamp, max(m.self.meta.version, min(metaVersion+1, wire.MaxMetadataVersion))
}

// refuteDeferred replenishes the rate limit and refutes the deferred claim, if any.
func (m *Machine) refuteDeferred() {
	claim, metaVersion := m.deferredStamp, m.deferredMetaVersion
	m.refutations, m.deferredStamp, m.deferredMetaVersion = max(0, m.refutations-1), wire.Stamp{}, 0
	if !claim.IsZero() {
		m.refute(claim, metaVersion)
	}
}

// announce sets the local stamp to the successor of above, which must be at least the
// current stamp. It returns false if stamps are exhausted.
func (m *Machine) announce(above wire.Stamp, metaVersion uint64, state wire.State) bool {
	next := wire.Stamp{Incarnation: above.Incarnation, Version: above.Version + 1, State: state}
	if next.Version > wire.MaxVersion {
		next.Incarnation, next.Version = next.Incarnation+1, 1
	}
	if next.Incarnation > wire.MaxIncarnation {
		m.warn(StampExhausted, m.self.id, "")
		return false
	}
	h := wire.Record{ID: m.self.id, Name: m.self.name, URLs: m.self.urls, Stamp: next, MetadataVersion: metaVersion}
	m.view.set(m.self, &h)
	return true
}

// leaving reports whether the local node has announced its departure.
func (m *Machine) leaving() bool { return m.self.stamp.State == wire.Left }
