package gossip

import (
	"slices"
	"time"
)

// A DNS name may list every node of a large cluster as a seed, and a joining node needs only one of them. So it dials
// a sample first, and defers the others until it knows what the sample leads to. Each deferred seed that may lead to
// unknown nodes is still dialed, because it may be the only way to another group.

const (
	// maxSeedBurst is the most seeds that are dialed at once, unless the cluster turns out to be small or out of reach,
	// or to have fewer members than seeds.
	maxSeedBurst = maxMeshSize

	// seedSampleSize is the number of seeds that are dialed first if there are more than maxSeedBurst.
	seedSampleSize = 2 * ringCount

	// sampleDialTimeout is how long unanswered dials of the sample delay the other seeds.
	sampleDialTimeout = 250 * time.Millisecond

	// sampleViewTimeout is the same for the views of the nodes that have answered.
	sampleViewTimeout = time.Second

	// samplePoll is the interval at which the sample is checked until then.
	samplePoll = 5 * time.Millisecond
)

// deferSeeds defers all but a random sample of the seeds that were just added, if they are many.
func (m *Machine) deferSeeds(added []*seed) {
	added = slices.DeleteFunc(added, func(s *seed) bool { return !m.unexplored(s) })
	if len(added) <= maxSeedBurst || !m.eager() {
		return
	}
	m.sampledAt = m.now
	for _, i := range m.rand.Perm(len(added))[seedSampleSize:] {
		added[i].deferred = true
	}
}

// awaitsSample reports whether the sample may yet show that the cluster is large, or which seeds belong to it.
func (m *Machine) awaitsSample() bool {
	waited := m.now - m.sampledAt
	dialing := slices.ContainsFunc(m.seeds, func(s *seed) bool { return s.dialing.inFlight })
	comparing := slices.ContainsFunc(m.links.sorted, func(l *link) bool { return !l.compared })
	switch {
	case waited >= sampleViewTimeout:
		return false
	case m.AwaitsMembers(m.now):
		return true
	case !m.eager():
		return false
	}
	return comparing || (dialing && waited < sampleDialTimeout)
}

func (m *Machine) deferredSeeds() (seeds []*seed) {
	for _, s := range m.seeds {
		if s.deferred {
			seeds = append(seeds, s)
		}
	}
	return seeds
}

// dialDeferredSeeds dials all deferred seeds once the sample is over, unless they are many and may all lead to members
// of a large cluster.
func (m *Machine) dialDeferredSeeds() {
	if !slices.ContainsFunc(m.seeds, func(s *seed) bool { return s.deferred }) {
		return
	}
	if m.awaitsSample() {
		m.seedDialAt = min(m.seedDialAt, m.now+samplePoll)
		return
	}
	for _, s := range m.seeds {
		s.deferred = s.deferred && m.unexplored(s) // or every node would dial a member's address when that member goes
	}
	if seeds := m.deferredSeeds(); m.eager() || len(seeds) <= maxSeedBurst || m.exceedsMembers(len(seeds)) {
		for _, s := range seeds {
			m.dialSeed(s)
		}
	}
}

// exceedsMembers reports whether n deferred seeds outnumber the members that they could lead to. Some then lead to
// another group or nowhere, and the first calls of a joining node may need that group. It is false once the node has
// joined, or each departure would set off the remaining dials.
func (m *Machine) exceedsMembers(n int) bool {
	if m.now-m.sampledAt >= firstContactTimeout {
		return false
	}
	urls, reached := make(map[string]bool), make(map[string]bool)
	for _, s := range m.seeds {
		urls[s.url] = true
		reached[s.node] = true
		if s.self {
			reached[m.self.id] = true
		}
	}
	for _, r := range m.view.sorted {
		hasSeed := reached[r.id] || slices.ContainsFunc(r.urls, func(url string) bool { return urls[url] })
		if r.live() && r.dialable() && !hasSeed {
			n--
		}
	}
	return n > 0
}

// dialOneDeferredSeed works through the seeds that dialDeferredSeeds leaves. Most are members that advertise other URLs.
func (m *Machine) dialOneDeferredSeed() {
	if seeds := m.deferredSeeds(); len(seeds) > 0 && !m.awaitsSample() {
		m.dialSeed(seeds[m.rand.IntN(len(seeds))])
	}
}
