package gossip

import (
	"cmp"
	"slices"
	"time"
)

// tick runs the periodic work.
func (m *Machine) tick() {
	// A jitter of ±10% desynchronizes nodes that started together.
	m.tickAt = m.now + tickInterval*9/10 + time.Duration(m.rand.Int64N(int64(tickInterval/5+1)))
	m.dropSilentLinks()
	m.checkConfirmations()
	m.flush()
	for _, l := range m.links.sorted {
		l.sendTick = true
		m.markDue(l)
	}
	m.sweep()
	m.expire()
	m.mergeSettled()
	m.refuteDeferred()
	m.discover()
	m.reconcile()
}

// sweep checks every record for work that no timer covers.
func (m *Machine) sweep() {
	for _, r := range m.view.sorted {
		m.evaluate(r)
		if !r.live() {
			continue
		}
		m.pullIfStale(r)
		if r.unreachable && r.suspicion == nil && r.dialing.failures > 0 && r.dampedUntil > 0 && m.now > r.dampedUntil && m.links.get(r.id) == nil {
			m.reportUnreachable(r, false) // r refuted but is still unreachable
		}
	}
}

// mayForget reports whether r is of a node that has been gone for longer than age. A node that is still linked is
// draining. Without its record, it would look like a new node whose metadata is on its way.
func (m *Machine) mayForget(r *record, age time.Duration) bool {
	return !r.live() && r != m.self && m.now-r.since > age && m.links.get(r.id) == nil
}

// forgetOldest removes the tombstone that gossip in flight is least likely to contradict, if there is one. It keeps
// those of this instant, because the caller has yet to read their events, which need the record.
func (m *Machine) forgetOldest() {
	if m.view.live == len(m.view.sorted) {
		return
	}
	var oldest *record
	var age time.Duration
	for _, r := range m.view.sorted {
		if m.mayForget(r, age) {
			oldest = r
			age = m.now - r.since
		}
	}
	if oldest != nil {
		m.forget(oldest)
	}
}

// expire removes expired tombstones and early reports.
func (m *Machine) expire() {
	var gone []*record
	for _, r := range m.view.sorted {
		if m.mayForget(r, m.tombstoneTTL) {
			gone = append(gone, r)
		}
	}
	for _, r := range gone {
		m.forget(r)
	}
	m.evictDeadMetadata()
	for id, s := range m.earlyReports {
		if m.now-s.since > earlyReportTTL {
			delete(m.earlyReports, id)
		}
	}
}

// minDeadMetadata is how many dead nodes may keep their metadata. In larger clusters the
// limit is the number of live nodes.
const minDeadMetadata = 64

// evictDeadMetadata drops the metadata of dead nodes over the limit, oldest first.
func (m *Machine) evictDeadMetadata() {
	var dead []*record
	for _, r := range m.view.sorted {
		if !r.live() && r != m.self && r.meta.version > 0 {
			dead = append(dead, r)
		}
	}
	excess := len(dead) - max(minDeadMetadata, m.view.live)
	if excess <= 0 {
		return
	}
	slices.SortStableFunc(dead, func(a, b *record) int { return cmp.Compare(a.since, b.since) })
	for _, r := range dead[:excess] {
		m.setMetadata(r, metadata{})
	}
}

func (m *Machine) forget(r *record) {
	m.addLostNode(r)
	m.setMetadata(r, metadata{})
	m.clearPull(r)
	r.suspicion, r.reconnectBy = nil, never
	m.timers.update(r)
	m.view.remove(r)
	m.emit(Event{Kind: Forgotten, ID: r.id})
}
