package gossip

import (
	"slices"
	"time"
)

const (
	// firstContactTimeout is how long a seed's first dial, a first link or a new neighbor's record counts as imminent.
	firstContactTimeout = silenceTimeout

	// metadataTimeout is the same for metadata. It allows for several pulls, and for declaring a silent owner dead.
	metadataTimeout = 10 * time.Second
)

// ExpectsMetadata reports whether the view is known to lack metadata that should arrive soon. An isolated node
// expects none, except from nodes that it has yet to try.
func (m *Machine) ExpectsMetadata(now time.Duration) bool {
	untried := func(s *seed) bool { return now-s.added < firstContactTimeout && m.untried(s) }
	unknown := func(l *link) bool {
		// No node waits for a leaving one to learn of it, so that one may have missed joins before this link.
		return now-l.upSince < firstContactTimeout && (m.view.byID[l.id] == nil || m.leaving() && !l.compared)
	}
	stale := func(r *record) bool {
		overdue := r.pull.state != pullNone && now-r.pull.since >= metadataTimeout
		return r.lacksMetadata() && !overdue
	}
	switch {
	case m.eager() && slices.ContainsFunc(m.seeds, untried), m.AwaitsSeeds(now), m.firstExchangeIsOpen(now):
		return true
	case len(m.links.sorted) == 0:
		return m.leaving() && m.ExpectsLinks(now)
	}
	return slices.ContainsFunc(m.links.sorted, unknown) || m.AwaitsMembers(now) || slices.ContainsFunc(m.view.sorted, stale)
}

// firstExchangeIsOpen reports whether a node that has just started knows a peer, but has no link over which it has compared
// its view. That includes the moment in which one link replaces another, because both nodes have dialed. The node must not
// take its partial view for the cluster then, or it would claim the keys of other nodes.
func (m *Machine) firstExchangeIsOpen(now time.Duration) bool {
	hasJustStarted := now-m.self.since < firstContactTimeout && !m.leaving()
	if !hasJustStarted || m.view.live < 2 || slices.ContainsFunc(m.links.sorted, func(l *link) bool { return l.compared }) {
		return false
	}
	// No exchange will come if all peers have failed.
	mayConnect := func(r *record) bool { return r != m.self && r.dialable() && r.dialing.failures == 0 }
	return len(m.links.sorted) > 0 || slices.ContainsFunc(m.view.sorted, mayConnect)
}

// ExpectsLinks reports whether the local node accepts no connections and is still connecting to its monitors, which are to
// relay its calls.
func (m *Machine) ExpectsLinks(now time.Duration) bool {
	if m.self.onRings() {
		return false
	}
	m.scratch = m.view.monitors(m.scratch[:0], m.self)
	return slices.ContainsFunc(m.scratch, func(r *record) bool {
		overdue := r.missingSince != never && now-r.missingSince >= firstContactTimeout
		return r.dialable() && m.links.get(r.id) == nil && r.dialing.failures == 0 && !overdue
	})
}
