package gossip

import "time"

// SetMaxMembers overrides the limit on the size of the view.
func (m *Machine) SetMaxMembers(n int) { m.maxMembers = n }

// SetTombstoneTTL overrides how long tombstones are kept.
func (m *Machine) SetTombstoneTTL(d time.Duration) { m.tombstoneTTL = d }

// String returns the kind in lower case.
func (k EventKind) String() string {
	return enumName(int(k), "joined", "updated", "suspected", "recovered", "departed", "died", "forgotten")
}

// Stats are what a machine holds now, and what it has counted since it started.
type Stats struct {
	Members    int // all records, including the node's own and tombstones
	Live       int // alive or suspect nodes, including the node itself
	Suspects   int
	Tombstones int
	Links      int
	Early      int // reports about nodes that the machine does not know yet
	Lists      int // shared lists of functions, held or being fetched
	Pulling    int // missing metadata that the machine is looking for

	Refutations, Pulls, LateTicks, Limited, Ignored uint64 // see counters
}

// Stats returns the current statistics.
func (m *Machine) Stats() Stats {
	s := Stats{
		Members: len(m.view.sorted), Live: m.view.live, Links: len(m.links.sorted),
		Refutations: m.counters.refutations, Pulls: m.counters.pulls, LateTicks: m.counters.lateTicks,
		Limited: m.counters.limited, Ignored: m.counters.ignored,
	}
	s.Lists = len(m.lists) + len(m.fetching)
	s.Tombstones = s.Members - s.Live
	for _, e := range m.earlyReports {
		s.Early += len(e.reports)
	}
	for _, r := range m.view.sorted {
		if r.live() && r.suspicion != nil {
			s.Suspects++
		}
		if r.pull.state != pullNone {
			s.Pulling++
		}
	}
	return s
}

// Members returns the ids of all records in order, including the node's own and those of
// tombstones.
func (m *Machine) Members() []string {
	ids := make([]string, len(m.view.sorted))
	for i, r := range m.view.sorted {
		ids[i] = r.id
	}
	return ids
}
