package gossip

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxDeltas limits the deltas kept per node. Deltas are opaque and cannot be
	// compacted here, so beyond the limit a receiver pulls the full metadata again.
	maxDeltas = 32

	// maxDeltaBytes limits the deltas attached to one record. Records are pushed on every
	// link, so larger changes are cheaper to pull once.
	maxDeltaBytes = 4 << 10
)

// metadata is the local copy of a node's encoded offers. The zero value means none.
type metadata struct {
	version uint64
	parts   []string // a snapshot followed by deltas
	recent  []string // the deltas leading to version, one per version, oldest first
}

// deltasSince returns the deltas from version to the current version, or nil if some are
// missing or they are too large to push.
func (md *metadata) deltasSince(version uint64) []string {
	n := md.version - version
	if version > md.version || n > uint64(len(md.recent)) {
		return nil
	}
	deltas := md.recent[uint64(len(md.recent))-n:]
	if totalLen(deltas) > maxDeltaBytes {
		return nil
	}
	return deltas
}

// applyDeltas applies and returns the deltas in h that are new. It fails if there is a
// version gap or a limit would be exceeded.
func (md *metadata) applyDeltas(h *wire.Record) ([]string, bool) {
	if md.version == 0 || h.MetadataVersion <= md.version || totalLen(h.Deltas) > maxDeltaBytes {
		return nil, false
	}
	n := h.MetadataVersion - md.version
	if n > uint64(len(h.Deltas)) || uint64(len(md.parts))+n > 1+maxDeltas {
		return nil, false
	}
	deltas := h.Deltas[uint64(len(h.Deltas))-n:]
	// Appending is invisible to callers that hold the shorter slice.
	md.parts = append(md.parts, deltas...)
	md.version, md.recent = h.MetadataVersion, md.parts[1:]
	return deltas, true
}

// replace discards the current contents in favor of parts.
func (md *metadata) replace(version uint64, parts []string) {
	*md = metadata{version: version, parts: parts, recent: parts[1:]}
}

// update records a change to the local node's metadata. snapshot may be empty unless
// needsSnapshot(delta) is true.
func (md *metadata) update(snapshot, delta string) {
	md.version++
	if snapshot == "" {
		md.parts = append(md.parts, delta) // invisible to callers that hold the shorter slice
	} else {
		md.parts = []string{snapshot}
	}
	if delta == "" || len(delta) > maxDeltaBytes {
		md.recent = nil
		return
	}
	md.recent = slices.Concat(md.recent[max(0, len(md.recent)+1-maxDeltas):], []string{delta})
}

// needsSnapshot reports whether delta cannot be appended to the current parts.
func (md *metadata) needsSnapshot(delta string) bool {
	return delta == "" || len(delta) > maxDeltaBytes || len(md.parts) == 0 || len(md.parts) > maxDeltas
}

func totalLen(texts []string) int {
	n := 0
	for _, t := range texts {
		n += len(t)
	}
	return n
}

// pull tracks a request for missing metadata.
type pull struct {
	state    pullState
	since    time.Duration // when the state was last pullNone
	from     string        // the peer that was asked
	deadline time.Duration // when to retry with another peer
	waiters  []string      // peers waiting for this node to get the metadata
}

type pullState uint8

const (
	pullNone   pullState = iota
	pullQueued           // to be sent by the next reconcile
	pullAsked
)

// syncMetadata updates the metadata of r to the version in h, by applying deltas or
// starting a pull.
func (m *Machine) syncMetadata(r *record, h *wire.Record, from *link) {
	if r.meta.version >= h.MetadataVersion {
		return
	}
	if deltas, ok := r.meta.applyDeltas(h); ok {
		m.emit(Event{Kind: Updated, ID: r.id, MetadataChanged: true, Deltas: deltas})
		m.finishPull(r)
		return
	}
	if r.pull.state != pullNone {
		return
	}
	// Do not pull from a peer that is only a seed: it would serve every joining node.
	if from.wantedLocally || from.wantedByPeer || from.id == r.id {
		m.sendPull(r, from, true)
		return
	}
	m.queuePull(r)
}

// queuePull schedules a request for the metadata of r.
func (m *Machine) queuePull(r *record) {
	r.pull.begin(m.now)
	r.pull.state, r.pull.from = pullQueued, ""
	m.timers.update(r)
	m.pullsQueued = true
	m.scheduleReconcile()
}

// sendPull requests the metadata of r over l. With wait, the peer may defer its response
// until it has the metadata: it announced the version, so the chain of waiters ends at
// the owner.
func (m *Machine) sendPull(r *record, l *link, wait bool) {
	r.pull.begin(m.now)
	r.pull.state, r.pull.from, r.pull.deadline = pullAsked, l.id, m.now+pullTimeout
	m.timers.update(r)
	l.pulls = append(l.pulls, wire.Pull{ID: r.id, Wait: wait})
	m.counters.pulls++
	m.scheduleFlush()
}

// requeuePulls reschedules the pulls that were in flight on the removed link l.
func (m *Machine) requeuePulls(l *link) {
	for _, r := range m.view.sorted {
		if r.pull.state == pullAsked && r.pull.from == l.id {
			m.queuePull(r)
		}
	}
}

// pullIfStale queues a pull if a live node's metadata is older than announced.
func (m *Machine) pullIfStale(r *record) {
	if r.pull.state == pullNone && r != m.self && r.live() && r.meta.version < r.announced {
		m.queuePull(r)
	}
}

// sendQueuedPulls sends the queued pulls to random neighbors. A joining node first waits
// for a few wanted links, to keep the load off the seeds.
func (m *Machine) sendQueuedPulls() {
	if !m.pullsQueued {
		return
	}
	var from []*link
	for _, l := range m.links.sorted {
		if l.wantedLocally || l.wantedByPeer {
			from = append(from, l)
		}
	}
	if len(from) < min(3, m.view.live-1) && m.now-m.changedAt < time.Second {
		m.scheduleReconcile()
		return
	}
	if len(from) == 0 {
		from = m.links.sorted
	}
	if len(from) == 0 {
		return
	}
	m.pullsQueued = false
	for _, r := range m.view.sorted {
		if r.pull.state != pullQueued {
			continue
		}
		if !r.live() || r.meta.version >= r.announced {
			m.finishPull(r)
			continue
		}
		m.sendPull(r, from[m.rand.IntN(len(from))], false)
	}
}

// handlePull serves a metadata request.
func (m *Machine) handlePull(p *wire.Pull, from *link) {
	r := m.view.byID[p.ID]
	switch {
	case r != nil && r.meta.version > 0 && r.meta.version >= r.announced:
		from.addMetadata(p.ID)
	case p.Wait && r != nil && r.pull.state != pullNone && r.pull.from != from.id:
		r.pull.addWaiter(from.id)
		return
	default:
		from.lacking = append(from.lacking, p.ID)
	}
	m.markDue(from)
}

// begin records the start of a pull, unless this is a retry.
func (p *pull) begin(now time.Duration) {
	if p.state == pullNone {
		p.since = now
	}
}

// addWaiter registers a peer for a deferred response.
func (p *pull) addWaiter(id string) {
	if slices.Contains(p.waiters, id) {
		return
	}
	p.waiters = append(p.waiters, id)
}

// handleLacking retries a pull that the peer could not serve.
func (m *Machine) handleLacking(id string, from *link) {
	if r := m.view.byID[id]; r != nil && r.pull.state == pullAsked && r.pull.from == from.id {
		m.queuePull(r)
	}
}

// handleMetadata processes the response to a pull.
func (m *Machine) handleMetadata(b *wire.Metadata) {
	r := m.view.byID[b.ID]
	if r == nil || r == m.self {
		return
	}
	// A version above the announced one is from a previous incarnation or has overtaken
	// its record. It would mask the announced version, so drop it and pull again later.
	if r.live() && b.Version > r.meta.version && b.Version <= r.announced && len(b.Parts) > 0 {
		r.meta.replace(b.Version, b.Parts)
		m.emit(Event{Kind: Updated, ID: r.id, MetadataChanged: true})
	}
	m.finishPull(r) // if the metadata is still stale, the next tick pulls again
}

// finishPull ends the pull for r and responds to its waiters.
func (m *Machine) finishPull(r *record) {
	waiters := r.pull.waiters
	r.pull = pull{}
	m.timers.update(r)
	m.checkConfirmation(r.id)
	if r.meta.version == 0 {
		return
	}
	for _, id := range waiters {
		if l := m.links.get(id); l != nil {
			l.addMetadata(r.id)
			m.markDue(l)
		}
	}
}
