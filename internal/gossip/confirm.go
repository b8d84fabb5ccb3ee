package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// confirmTimeout is how long a node waits for its neighbors' confirmations.
const confirmTimeout = silenceTimeout

// A confirmation is a pending request to confirm that this node, and all that got the request from it, have a version
// of some node's metadata. The request floods the rings, and the responses return along the tree that it took (Chang,
// "Echo Algorithms", 1982). A node thus learns that all others have its metadata, without a link to each.
type confirmation struct {
	version  uint64
	parent   string          // the neighbor that asked first; empty for the local metadata
	children map[string]bool // neighbors that have yet to respond
	started  time.Duration
}

// RequestConfirmation asks all nodes to confirm that they have the current local metadata.
func (m *Machine) RequestConfirmation(now time.Duration) {
	m.setTime(now)
	m.startConfirmation(m.self, m.self.meta.version, "")
}

// AwaitsConfirmation reports whether a request for confirmation has neither succeeded nor timed out.
func (m *Machine) AwaitsConfirmation() bool { return m.confirmations[m.self.id] != nil }

func (m *Machine) handleConfirmation(c *wire.Confirmation, from *link) {
	r, pending := m.view.byID[c.ID], m.confirmations[c.ID]
	switch {
	case c.Response:
		if pending != nil && pending.version == c.Version {
			delete(pending.children, from.id)
			m.checkConfirmation(c.ID)
		}
	case pending != nil && pending.version == c.Version && pending.parent == from.id:
		// The parent has repeated its request on a replaced link, and still gets the deferred response.
	case r == nil, r == m.self, c.Version <= r.confirming: // only the first request gets a deferred response
		m.sendConfirmation(from, wire.Confirmation{ID: c.ID, Version: c.Version, Response: true})
	default:
		m.startConfirmation(r, c.Version, from.id)
	}
}

func (m *Machine) startConfirmation(r *record, version uint64, parent string) {
	c := &confirmation{version: version, parent: parent, children: make(map[string]bool), started: m.now}
	r.confirming = version
	m.confirmations[r.id] = c
	for _, l := range m.links.sorted {
		if l.id != parent && l.id != r.id && m.carriesGossip(l) {
			c.children[l.id] = true
			m.sendConfirmation(l, wire.Confirmation{ID: r.id, Version: version})
		}
	}
	m.checkConfirmation(r.id)
}

// checkConfirmation responds to the pending request about a node, if there is one and it is fulfilled or overdue.
func (m *Machine) checkConfirmation(id string) {
	c := m.confirmations[id]
	if c == nil {
		return
	}
	r := m.view.byID[id]
	lacking := r != nil && r.live() && r.meta.version < c.version
	if (lacking || len(c.children) > 0) && m.now-c.started < confirmTimeout {
		return
	}
	delete(m.confirmations, id)
	if l := m.links.get(c.parent); l != nil {
		m.sendConfirmation(l, wire.Confirmation{ID: id, Version: c.version, Response: true})
	}
}

// checkConfirmations checks all pending requests, and stops waiting for neighbors that have gone. A live one without a
// link is usually about to have another.
func (m *Machine) checkConfirmations() {
	gone := func(child string, _ bool) bool {
		r := m.view.byID[child]
		return m.links.get(child) == nil && (r == nil || !r.live())
	}
	for _, id := range slices.Sorted(maps.Keys(m.confirmations)) {
		maps.DeleteFunc(m.confirmations[id].children, gone)
		m.checkConfirmation(id)
	}
}

// resendConfirmations repeats the requests that may have been lost with the link that l replaces, and their records.
func (m *Machine) resendConfirmations(l *link) {
	for _, id := range slices.Sorted(maps.Keys(m.confirmations)) {
		if c := m.confirmations[id]; c.children[l.id] {
			l.addRecord(id, 0)
			m.sendConfirmation(l, wire.Confirmation{ID: id, Version: c.version})
		}
	}
}

func (m *Machine) sendConfirmation(l *link, c wire.Confirmation) {
	l.confirmations = append(l.confirmations, c)
	m.scheduleFlush()
}
