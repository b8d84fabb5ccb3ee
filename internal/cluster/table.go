package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/route"
)

// A memberTable holds the other nodes, and the gossip machine that decides their states. Most other parts build on it.
type memberTable struct {
	node *nodestate.State

	// directory is a copy of the table for readers that take no lock. It is nil after a change; see lookUp.
	directory atomic.Pointer[directory]

	// mu guards the fields below, each Member and Link, and the state of the other parts. They share one lock because a
	// step of the gossip machine changes all of them, and must appear atomic.
	mu sync.Mutex

	members map[string]*Member // other nodes known from gossip or a link, by ID
	census  census             // of members
	linked  *Member            // the member that hasLinks last found, which spares most steps a scan; may be nil
	machine *gossip.Machine    // nil before Start and after Close
	epoch   time.Time          // time zero of the machine's clock
	linkSeq uint64             // number of links ever added
	closed  bool               // Close was called, so no link, dial or watcher may be added
}

// ensureMember returns the member with the given ID, adding it if necessary. memberTable.mu must be held.
func (t *memberTable) ensureMember(id string) *Member {
	m := t.members[id]
	if m == nil {
		m = &Member{seen: time.Now()}
		m.Node = route.Node{ID: id, Owner: m}
		t.members[id] = m
		t.dropDirectory()
	}
	return m
}

// hasLinks reports whether this node has a usable link to another. Silent, retired and unconfirmed links do not count.
// memberTable.mu must be held.
func (t *memberTable) hasLinks() bool {
	if t.linked != nil && t.linked.Link() != nil {
		return true
	}
	for _, m := range t.members {
		if m.Link() != nil {
			t.linked = m
			return true
		}
	}
	return false
}

// linkedAt returns the ID of the connected member that advertises a URL, or "". memberTable.mu must be held.
func (t *memberTable) linkedAt(address string) string {
	for id, m := range t.members {
		if m.Link() != nil && slices.Contains(m.urls, address) {
			return id
		}
	}
	return ""
}

// hasLeftFrom reports whether a member with the URL has recently shut down, as in a rolling restart. memberTable.mu
// must be held.
func (t *memberTable) hasLeftFrom(url string) bool {
	for _, m := range t.members {
		if m.state == gossip.Left && slices.Contains(m.urls, url) {
			return true
		}
	}
	return false
}

// nameInUse reports whether this node or an alive member has the name. The member with the ID except does not count.
// memberTable.mu must be held.
func (t *memberTable) nameInUse(name, except string) bool {
	return name == t.node.Name() || t.memberHasName(name, except)
}

// memberHasName is like nameInUse, but ignores this node. memberTable.mu must be held.
func (t *memberTable) memberHasName(name, except string) bool {
	count := t.census.named[name]
	if m := t.members[except]; m != nil && m.counted.alive && m.counted.name == name {
		count--
	}
	return count > 0
}

// meetsNewMember reports whether an unknown node has just connected. The gossip machine does not see that link yet, and
// the link that this node dialed may already have been retired as its duplicate. memberTable.mu must be held.
func (t *memberTable) meetsNewMember() bool {
	for _, m := range t.members {
		if !m.known && m.pendingLinkTimeout() > 0 {
			return true
		}
	}
	return false
}
