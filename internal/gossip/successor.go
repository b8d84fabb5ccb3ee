package gossip

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// A node that is restarted at once leaves no time in which its address refuses connections. The new process there, its
// successor, is the proof of its death instead.

// mayHaveReplaced reports whether r is newer than old, and advertises one of its URLs. Both may still be alive behind a proxy.
func (r *record) mayHaveReplaced(old *record) bool {
	shared := func(url string) bool { return slices.Contains(r.urls, url) }
	return r.stamp.Incarnation > old.stamp.Incarnation && slices.ContainsFunc(old.urls, shared)
}

// redialPredecessors dials the nodes whose links have broken, and whose address a new member has. The backoff of the earlier
// dials would delay the evidence by seconds.
func (m *Machine) redialPredecessors(joined *record) {
	if !slices.ContainsFunc(joined.urls, func(url string) bool { return m.view.urls[url] > 1 }) {
		return
	}
	for _, r := range m.view.sorted {
		if r.linkLost && r.live() && joined.mayHaveReplaced(r) {
			r.dialing.failures = 0
			r.dialing.notBefore = 0
			m.dial(r, true)
		}
	}
}

// succeeds reports whether the local node can confirm another node's hard evidence against r. It is one of the monitors of r,
// and in a cluster of two there is no quorum without it, but it has no broken link of its own.
//
// A node that has been running beside r must share a proxy with it, and is no witness.
func (m *Machine) succeeds(r *record) bool {
	hasJustStarted := m.now-m.self.since < suspicionTimeout
	hasMet := r.linkLost || m.links.get(r.id) != nil
	return hasJustStarted && !hasMet && m.self.mayHaveReplaced(r)
}

// confirmAsSuccessor adds and broadcasts the local node's hard report about r, and reports whether it is new.
func (m *Machine) confirmAsSuccessor(r *record) bool {
	rep := &wire.Report{Subject: r.id, Stamp: r.stamp, By: m.self.id, Hard: true}
	if !m.addReport(r.suspicion, rep) {
		return false
	}
	m.forwardReport(rep, nil)
	return true
}
