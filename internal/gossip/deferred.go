package gossip

import (
	"slices"
	"time"
)

// A DNS name may list every node of a large cluster as a seed, and a joining node needs only one of them. So it dials
// a sample first, and defers the others until it has a peer's view. Any seed may be the only way to another group, so
// deferred seeds are dialed as soon as the view fails to account for them, or a call may need them.

const (
	// maxSeedsAtOnce is the most seeds that are dialed without a sample. Nodes that join together find each other about ten
	// times sooner as seeds than through gossip, and up to this size a sample would save few dials.
	maxSeedsAtOnce = 64

	// seedSampleSize is the number of seeds that are dialed first if there are more.
	seedSampleSize = 2 * ringCount

	// sampleTimeout is how long a sample that brings no view delays the other seeds.
	sampleTimeout = 250 * time.Millisecond
)

// seedSample is the state of the latest sample of seeds.
type seedSample struct {
	open         bool // it has neither brought a view nor failed
	disabled     bool // see StopDeferringSeeds
	started      time.Duration
	pullsUntil   time.Duration // until when metadata is pulled from any peer that announces it
	awaitedUntil time.Duration // until when the first dials of deferred seeds count as imminent
}

// deferSeeds defers all but a random sample of the seeds that were just added, if they are many. With more than
// maxMeshSize seeds, the node also pulls metadata from any peer at first, because it has no ring neighbors yet.
func (m *Machine) deferSeeds(added []*seed) {
	added = slices.DeleteFunc(added, func(s *seed) bool { return !m.unexplored(s) })
	if len(added) <= maxMeshSize || !m.eager() || m.sample.disabled {
		return
	}
	m.sample = seedSample{open: len(added) > maxSeedsAtOnce, started: m.now, pullsUntil: m.now + firstContactTimeout}
	for _, i := range m.rand.Perm(len(added))[seedSampleSize:] {
		added[i].deferred = m.sample.open
	}
}

// StopDeferringSeeds dials the deferred seeds, and defers none from now on. Call it before a result depends on the view
// being complete.
func (m *Machine) StopDeferringSeeds(now time.Duration) {
	m.setTime(now)
	m.sample.disabled = true
	m.sample.open = false
	m.dialDeferredSeeds()
}

// AwaitsSeeds reports whether the view may be incomplete only because seeds were deferred.
func (m *Machine) AwaitsSeeds(now time.Duration) bool {
	dialing := func(s *seed) bool { return s.dialing.inFlight && m.untried(s) }
	return m.sample.open || now < m.sample.awaitedUntil && slices.ContainsFunc(m.seeds, dialing)
}

// checkSample ends the sample once it has brought a view, failed or timed out.
func (m *Machine) checkSample() {
	if !m.sample.open {
		return
	}
	hasView := slices.ContainsFunc(m.links.sorted, func(l *link) bool { return l.compared }) && !m.AwaitsMembers(m.now)
	failed := len(m.links.sorted) == 0 && !slices.ContainsFunc(m.seeds, func(s *seed) bool { return s.dialing.inFlight })
	if deadline := m.sample.started + sampleTimeout; !hasView && !failed && m.now < deadline {
		m.seedDialAt = min(m.seedDialAt, deadline)
		return
	}
	m.sample.open = false
	m.reconcileAt = m.now // links to neighbors are missing that the deferred seeds would have provided
	for _, s := range m.seeds {
		s.deferred = s.deferred && m.unexplored(s) // or every node would dial a member's address when that member goes
	}
	if m.eager() || !m.seedsMatchMembers() {
		m.dialDeferredSeeds()
	}
}

// seedsMatchMembers reports whether there are as many untried seeds as members that no seed is known to lead to. The
// seeds are then most likely the addresses of members that advertise names, as with a headless service in Kubernetes.
// Such a list may or may not include the local node yet.
func (m *Machine) seedsMatchMembers() bool {
	untried := 0
	urls := make(map[string]bool)
	reached := make(map[string]bool)
	for _, s := range m.seeds {
		urls[s.url] = true
		reached[s.node] = true
		if m.untried(s) {
			untried++
		}
	}
	withoutSeed := 0
	for _, r := range m.view.sorted {
		hasSeed := reached[r.id] || slices.ContainsFunc(r.urls, func(url string) bool { return urls[url] })
		if r != m.self && r.live() && r.dialable() && !hasSeed {
			withoutSeed++
		}
	}
	mayIncludeSelf := m.self.dialable() && !slices.ContainsFunc(m.seeds, m.leadsToSelf)
	return untried == withoutSeed || mayIncludeSelf && untried == withoutSeed+1
}

func (m *Machine) deferredSeeds() (seeds []*seed) {
	for _, s := range m.seeds {
		if s.deferred {
			seeds = append(seeds, s)
		}
	}
	return seeds
}

// dialDeferredSeeds dials all deferred seeds. If the sample has reached a peer, they get the time that they have lost to
// it, up to sampleTimeout. Waiting longer would let a seed that hangs hold up the calls of a large cluster.
func (m *Machine) dialDeferredSeeds() {
	if m.leaving() {
		return
	}
	for _, s := range m.deferredSeeds() {
		m.dialSeed(s)
		if len(m.links.sorted) > 0 {
			m.sample.awaitedUntil = m.now + min(m.now-m.sample.started, sampleTimeout)
		}
	}
}

// dialOneDeferredSeed works through the seeds that match the members, because their number may be a coincidence.
func (m *Machine) dialOneDeferredSeed() {
	if seeds := m.deferredSeeds(); len(seeds) > 0 && !m.sample.open {
		m.dialSeed(seeds[m.rand.IntN(len(seeds))])
	}
}
