package cluster

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg/internal/gossip"
)

// A directory is an immutable copy of what calls need to know about the members, so that they do not wait for
// the lock that gossip holds.
type directory struct {
	byID   map[string]directoryEntry
	byName map[string]*Member
}

type directoryEntry struct {
	member    *Member
	name, url string
	state     gossip.State
}

// dropDirectory must be called when a member is added or removed, or its name, URLs, state or incarnation
// change. memberTable.mu must be held.
func (t *memberTable) dropDirectory() { t.directory.Store(nil) }

// matches reports whether info would leave the directory as it is, as after a change of m's catalog. memberTable.mu must
// be held.
func (m *Member) matches(info gossip.Member) bool {
	sameIdentity := m.name == info.Name && slices.Equal(m.urls, info.URLs) && m.gossipIncarnation == uint64(info.Incarnation)
	return m.known && sameIdentity && m.state == info.State
}

// lookUp returns the current directory. Only the first call after a change takes the lock. memberTable.mu must not be
// held, here or in the lookups below.
func (t *memberTable) lookUp() *directory {
	if d := t.directory.Load(); d != nil {
		return d
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if d := t.directory.Load(); d != nil {
		return d
	}
	d := &directory{make(map[string]directoryEntry, len(t.members)), make(map[string]*Member, len(t.members))}
	for id, m := range t.members {
		d.byID[id] = m.directoryEntry()
		if best := d.byName[m.name]; best == nil || m.preferredTo(best) {
			d.byName[m.name] = m
		}
	}
	t.directory.Store(d)
	return d
}

// directoryEntry describes m. memberTable.mu must be held.
func (m *Member) directoryEntry() directoryEntry {
	e := directoryEntry{member: m, name: m.name, state: gossip.Alive}
	if m.known {
		e.state = m.state
	}
	if len(m.urls) > 0 {
		e.url = m.urls[0]
	}
	return e
}

// ByID returns the member with the given ID, or nil. The member may be dead or have left. This node is not a member.
func (c *Cluster) ByID(id string) *Member {
	return c.table.byID(id)
}

// byID implements [Cluster.ByID].
func (t *memberTable) byID(id string) *Member { return t.lookUp().byID[id].member }

// Find returns the member with the given ID or, failing that, name; or nil. Among members with the same name it prefers
// the healthiest, then the most recently started. Like ByID, it never finds this node.
func (c *Cluster) Find(node string) *Member {
	d := c.table.lookUp()
	return cmp.Or(d.byID[node].member, d.byName[node])
}

// StateOf returns the state of the node with the given ID. An unknown node counts as alive.
func (c *Cluster) StateOf(id string) gossip.State { return c.table.stateOf(id) }

// NodeName returns the name of the node with the given ID, or the ID if the name is unknown.
func (c *Cluster) NodeName(id string) string { return cmp.Or(c.table.lookUp().byID[id].name, id) }

// NameOf returns m's name.
func (c *Cluster) NameOf(m *Member) string {
	return c.table.nameOf(m)
}

// nameOf implements [Cluster.NameOf].
func (t *memberTable) nameOf(m *Member) string {
	name, _ := t.address(m)
	return name
}

// Address returns m's name and its first URL, if any.
func (c *Cluster) Address(m *Member) (name, url string) { return c.table.address(m) }

// stateOf implements [Cluster.StateOf].
func (t *memberTable) stateOf(id string) gossip.State {
	if e, ok := t.lookUp().byID[id]; ok {
		return e.state
	}
	return gossip.Alive
}

// address implements [Cluster.Address].
func (t *memberTable) address(m *Member) (name, url string) {
	e := t.lookUp().byID[m.ID]
	if e.member != m { // m is no longer in the table
		t.mu.Lock()
		defer t.mu.Unlock()
		e = m.directoryEntry()
	}
	return e.name, e.url
}

// ResourcesOf returns the locs that apply to all functions of m. The slice must not be modified.
func (c *Cluster) ResourcesOf(m *Member) []string {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	return m.offers.base().Resources
}
