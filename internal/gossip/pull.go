package gossip

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxPullBackoff limits how often pullTimeout doubles. Backing off helps with peers
	// that do not say that they are still sending.
	maxPullBackoff = 2

	// maxPullStall is how long a pull waits on a link that delivers bytes but no messages.
	maxPullStall = time.Minute

	// pullRecheck is the interval at which a pull is checked once its timeout has passed.
	pullRecheck = tickInterval / 4

	// maxDeferral is how long a response may be deferred. Any later, the requester could be
	// asking another node by the time it arrives.
	maxDeferral = pullTimeout * 3 / 4
)

// pull tracks a request for missing metadata.
//
// A request is repeated only if its response is not coming, because on a slow link the
// copies would delay each other until none arrived in time. Time alone cannot tell that,
// but a link is ordered: a tick that arrives has not overtaken a small response, and it
// says whether large ones are still being sent.
type pull struct {
	state    pullState
	since    time.Duration // when the state was last pullNone
	from     string        // the peer that was last asked
	askedAt  time.Duration
	deadline time.Duration // when to check whether the response is overdue
	timeouts int           // requests that got no response
	waiters  []waiter

	summary  *wire.MetadataSummary // a response that was not enough; later requests ask for the full metadata
	replicas []*record             // whose pulls wait for the list that this one should bring
}

type pullState uint8

const (
	pullNone   pullState = iota
	pullQueued           // to be sent by the next reconcile
	pullAsked
)

// A waiter is a peer whose pull gets a response once this node has the metadata.
type waiter struct {
	id      string
	request request
	askedAt time.Duration
}

// begin records the start of a pull, unless this is a retry.
func (p *pull) begin(now time.Duration) {
	if p.state == pullNone {
		p.since = now
	}
}

func (p *pull) timeout() time.Duration { return pullTimeout << min(p.timeouts, maxPullBackoff) }

// awaits reports whether a response is expected on l.
func (p *pull) awaits(l *link) bool { return p.state == pullAsked && p.from == l.id }

// addWaiter registers a peer for a deferred response, in place of its earlier request.
func (p *pull) addWaiter(w waiter) {
	p.waiters = slices.DeleteFunc(p.waiters, func(earlier waiter) bool { return earlier.id == w.id })
	p.waiters = append(p.waiters, w)
}

// startPull requests the metadata that a peer has announced, unless a pull is under way.
func (m *Machine) startPull(r *record, from *link) {
	switch {
	case r.pull.state != pullNone:
	case from.wantedLocally || from.wantedByPeer || from.id == r.id:
		m.sendPull(r, from, true)
	case m.now < m.sample.pullsUntil: // a node with many seeds hears first from a random one, which spreads the load
		m.sendPull(r, from, true)
	default: // a peer that is only a seed would serve every joining node
		m.queuePull(r)
	}
}

// queuePull schedules a request for the metadata of r.
func (m *Machine) queuePull(r *record) {
	r.pull.begin(m.now)
	r.pull.state = pullQueued
	m.timers.update(r)
	m.pullsQueued = true
	m.scheduleReconcile()
}

// sendPull requests the metadata of r over l. With wait, the peer may defer its response
// until it has the metadata: it announced the version, so the chain of waiters ends at
// the owner.
func (m *Machine) sendPull(r *record, l *link, wait bool) {
	r.pull.begin(m.now)
	r.pull.state = pullAsked
	r.pull.from = l.id
	r.pull.askedAt = m.now
	r.pull.deadline = m.now + r.pull.timeout()
	m.timers.update(r)
	l.pulls = append(l.pulls, wire.Pull{ID: r.id, Wait: wait, AcceptsSummary: r.pull.summary == nil, Base: r.base()})
	m.counters.pulls++
	m.scheduleFlush()
}

// checkPull repeats the pull for r if its response is overdue.
func (m *Machine) checkPull(r *record) {
	l := m.links.get(r.pull.from)
	idleSince := max(r.pull.askedAt, l.backloggedAt)
	if l.lastMessage-idleSince < r.pull.timeout() && m.now-idleSince < maxPullStall {
		r.pull.deadline = m.now + pullRecheck
		return
	}
	r.pull.timeouts++
	m.queuePull(r)
}

// requeuePulls reschedules the pulls that were in flight on the removed link l.
func (m *Machine) requeuePulls(l *link) {
	for _, r := range m.view.sorted {
		if r.pull.awaits(l) {
			m.queuePull(r)
		}
	}
}

// markPullingLinks notes the links on which a response is expected, so that they stay open.
func (m *Machine) markPullingLinks() {
	for _, l := range m.links.sorted {
		l.pulling = false
	}
	for _, r := range m.view.sorted {
		if r.pull.state == pullAsked && m.now-r.pull.askedAt >= tickInterval {
			m.links.get(r.pull.from).pulling = true
		}
	}
}

// lacksMetadata reports whether a live node's metadata is older than announced.
func (r *record) lacksMetadata() bool { return r.live() && r.meta.version < r.announced }

// pullIfStale queues a pull if one is needed and none is under way.
func (m *Machine) pullIfStale(r *record) {
	if r.pull.state == pullNone && r != m.self && r.lacksMetadata() {
		m.queuePull(r)
	}
}

// sendQueuedPulls sends the queued pulls to neighbors. A joining node first waits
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
		if !r.lacksMetadata() {
			m.finishPull(r)
			continue
		}
		m.sendPull(r, m.chooseSource(r, from), false)
	}
}

// chooseSource returns the link on which to ask for r's metadata: one of neighbors, or for
// deltas the owner's, because a node that joined recently has only a snapshot. It avoids
// the peer that has just failed to deliver.
func (m *Machine) chooseSource(r *record, neighbors []*link) *link {
	if owner := m.links.get(r.id); owner != nil && r.base() != 0 && r.pull.from != r.id {
		return owner
	}
	i := m.rand.IntN(len(neighbors))
	if neighbors[i].id == r.pull.from {
		i = (i + 1) % len(neighbors)
	}
	return neighbors[i]
}

// handleLacking retries a pull that the peer could not serve.
func (m *Machine) handleLacking(id string, from *link) {
	if r := m.view.byID[id]; r != nil && r.pull.awaits(from) {
		m.queuePull(r)
	}
}

// handleMetadata processes a response with a node's full metadata.
func (m *Machine) handleMetadata(b *wire.Metadata, from *link) {
	r := m.view.byID[b.ID]
	if r == nil || r == m.self {
		return
	}
	useful := r.accepts(b.Version) && len(b.Parts) > 0
	if useful {
		m.setParts(r, b.Version, b.Parts...)
		m.emit(Event{Kind: Updated, ID: r.id, MetadataChanged: true})
	}
	m.afterResponse(r, from, useful)
}

// handleChanges processes a response with the deltas that this node has missed.
func (m *Machine) handleChanges(c *wire.Changes, from *link) {
	r := m.view.byID[c.ID]
	if r == nil || r == m.self {
		return
	}
	useful := r.accepts(c.Version) && m.applyDeltas(r, c.Version, c.Deltas)
	m.afterResponse(r, from, useful)
}

// accepts reports whether r can take a version of its metadata. One above the announced
// version is from a previous incarnation or has overtaken its record, and would mask it.
func (r *record) accepts(version uint64) bool {
	return r.live() && r.meta.version < version && version <= r.announced
}

// afterResponse ends the pull for r, and asks for what has changed since the response was
// sent. After a useless response, that is left to the next tick.
func (m *Machine) afterResponse(r *record, from *link, useful bool) {
	awaited := r.pull.awaits(from)
	if awaited && m.now-r.pull.askedAt > pullTimeout/2 {
		from.backloggedAt = m.now
	}
	if !awaited && !useful {
		return
	}
	m.finishPull(r)
	if useful && r.lacksMetadata() {
		m.sendPull(r, from, false)
	}
}

// finishPull ends the pull for r and responds to its waiters.
func (m *Machine) finishPull(r *record) {
	waiters := r.pull.waiters
	m.clearPull(r)
	m.timers.update(r)
	m.checkConfirmation(r.id)
	for _, w := range waiters {
		l := m.links.get(w.id)
		if l == nil {
			continue
		}
		if m.now-w.askedAt <= maxDeferral {
			l.addResponse(r.id, w.request)
		} else {
			l.lacking = append(l.lacking, r.id)
		}
		m.markDue(l)
	}
}

// handlePull serves a metadata request.
func (m *Machine) handlePull(p *wire.Pull, from *link) {
	r := m.view.byID[p.ID]
	req := request{base: p.Base, acceptsSummary: p.AcceptsSummary}
	switch {
	case r != nil && r.meta.version > 0 && r.meta.version >= r.announced:
		from.addResponse(p.ID, req)
	case p.Wait && r != nil && r.pull.state != pullNone && !r.pull.awaits(from):
		r.pull.addWaiter(waiter{id: from.id, request: req, askedAt: m.now})
		return
	default:
		from.lacking = append(from.lacking, p.ID)
	}
	m.markDue(from)
}
