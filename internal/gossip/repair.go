package gossip

import (
	"math/bits"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// repairTimeout is how long an unfinished comparison blocks the next one.
	repairTimeout = time.Second

	// awaitTimeout is how long a requested record counts as being on its way.
	awaitTimeout = 3 * time.Second

	// maxDigestEntries keeps a digest below maxMessageBytes.
	maxDigestEntries = 1024
)

// maybeRepair starts a repair if the peer's view hash differs. Updates in flight explain
// most differences, so it waits for the view to settle, except on a new link.
func (m *Machine) maybeRepair(root uint64, l *link) {
	if root == m.view.root {
		l.compared = true
		return
	}
	if l.compared && !m.carriesGossip(l) {
		return
	}
	if l.comparedAt >= 0 && m.now-l.comparedAt < maxRepairDelay && m.now-m.changedAt < settleTime {
		return
	}
	// A node with a small view may be joining, and the peer in the running comparison may know no more than it does.
	urgent := l.comparedAt < 0 && m.view.live <= maxMeshSize
	running := m.repairLink != nil && m.now-m.repairStart < repairTimeout && m.links.get(m.repairLink.id) == m.repairLink
	if running && !urgent {
		return
	}
	l.comparedAt = m.now
	m.repairLink, m.repairStart = l, m.now
	l.sendBuckets = true
	m.markDue(l)
}

// handleBuckets responds to a peer's bucket hashes with a digest of the buckets that
// differ.
func (m *Machine) handleBuckets(theirs []uint64, l *link) {
	if len(theirs) != len(m.view.buckets) {
		m.warn(Malformed, "", l.id)
		return
	}
	var differ uint64
	for i, h := range theirs {
		if h != m.view.buckets[i] {
			differ |= 1 << i
		}
	}
	if differ == 0 {
		return
	}
	if !l.bucketsLimiter.allow(m.now) {
		m.counters.limited++
		return
	}
	l.digestMask |= differ
	m.markDue(l)
}

// packDigest packs the buckets in mask into as many digests as needed.
func (m *Machine) packDigest(p *packer, mask uint64) {
	var entries [wire.GossipBuckets][]wire.DigestEntry
	for _, r := range m.view.sorted {
		if b := bucketOf(r.key); r.live() && mask&(1<<b) != 0 {
			entries[b] = append(entries[b], wire.DigestEntry{Key: r.key, Stamp: r.stamp, MetadataVersion: r.announced})
		}
	}
	for mask != 0 {
		d := new(wire.Digest)
		for ; mask != 0; mask &= mask - 1 {
			b := bits.TrailingZeros64(mask)
			if len(d.Entries) > 0 && len(d.Entries)+len(entries[b]) > maxDigestEntries {
				break
			}
			d.Buckets |= 1 << b
			d.Entries = append(d.Entries, entries[b]...)
		}
		p.reserve(8 + 24*len(d.Entries)).Digest = d
		p.finish()
	}
}

// handleDigest sends the records that are missing or stale at the peer, and requests
// those that are missing or stale locally. It sends a tombstone only if the peer
// considers the node alive.
func (m *Machine) handleDigest(d *wire.Digest, l *link) {
	if m.repairLink == l {
		m.repairLink = nil
	}
	if !l.digestLimiter.allow(m.now) {
		m.counters.limited++
		return
	}
	l.compared = true
	listed := make(map[uint64]bool, len(d.Entries))
	capacity := m.maxMembers - m.view.live
	for _, e := range d.Entries {
		if listed[e.Key] || d.Buckets&(1<<bucketOf(e.Key)) == 0 {
			continue
		}
		listed[e.Key] = true
		r := m.view.byKey[e.Key]
		switch {
		case r == nil:
			if capacity--; capacity >= 0 {
				l.wanted = append(l.wanted, e.Key)
				m.await(e.Key)
			}
		case r.olderThan(&wire.Record{Stamp: e.Stamp, MetadataVersion: e.MetadataVersion}):
			l.wanted = append(l.wanted, e.Key)
		case r.stamp != e.Stamp || r.announced != e.MetadataVersion:
			l.addRecord(r.id, 0)
		}
	}
	for _, r := range m.view.sorted {
		if r.live() && d.Buckets&(1<<bucketOf(r.key)) != 0 && !listed[r.key] {
			l.addRecord(r.id, 0)
		}
	}
	m.markDue(l)
}

// await records that the record of an unknown node was requested.
func (m *Machine) await(key uint64) {
	if m.now-m.awaitedAt > awaitTimeout || len(m.awaited) >= m.maxMembers {
		m.awaited = nil
	}
	m.awaited, m.awaitedAt = append(m.awaited, key), m.now
}

// AwaitsMembers reports whether a peer has recently listed nodes whose records have not yet
// arrived. A joining node gets that list no later than the peer's metadata.
func (m *Machine) AwaitsMembers(now time.Duration) bool {
	return now-m.awaitedAt <= awaitTimeout && slices.ContainsFunc(m.awaited, func(key uint64) bool { return m.view.byKey[key] == nil })
}

// handleWanted sends the records that the peer requested.
func (m *Machine) handleWanted(keys []uint64, l *link) {
	if len(keys) == 0 {
		return
	}
	if !l.wantedLimiter.allow(m.now) {
		m.counters.limited++
		return
	}
	for _, key := range keys {
		if r := m.view.byKey[key]; r != nil {
			l.addRecord(r.id, 0)
		}
	}
	m.markDue(l)
}

// limiter is a token bucket for repair requests. It admits all useful comparisons and
// bounds the work that a misbehaving peer can cause.
type limiter struct{ fullAt time.Duration } // when the bucket is full again

const (
	limiterBurst    = 4
	limiterInterval = 200 * time.Millisecond
)

func (l *limiter) allow(now time.Duration) bool {
	full := max(l.fullAt, now)
	if full-now > (limiterBurst-1)*limiterInterval {
		return false
	}
	l.fullAt = full + limiterInterval
	return true
}
