package cluster

import (
	"log/slog"
	"strings"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// handleEvent handles a change of a node that the machine reports. It adds the node's functions
// to the routes or removes them, logs the change, and tells the watchers. mu is held.
func (c *Cluster) handleEvent(e gossip.Event, fx *effects) {
	if e.ID == c.node.ID {
		return
	}
	m := c.ensureMember(e.ID)
	if e.Kind == gossip.Forgotten {
		c.removeRoutes(m)
		c.unpublish(m)
		m.known = false
		if len(m.links) == 0 {
			delete(c.members, m.ID)
		}
		return
	}
	info, ok := c.machine.Member(e.ID)
	if !ok {
		return
	}
	m.name, m.urls = info.Name, info.URLs
	m.SetName(m.name)
	live := info.State == gossip.Alive || info.State == gossip.Suspect
	if live && info.MetadataVersion == 0 {
		return // for calls and watchers, a node joins when its catalog is known
	}
	if live && (!m.known || m.state != gossip.Alive && m.state != gossip.Suspect) {
		e.Kind = gossip.Joined
	}
	m.known, m.state = true, info.State
	if live && (e.MetadataChanged || e.Kind == gossip.Joined) {
		if e.Kind == gossip.Joined {
			e.Deltas = nil // this node has no catalog to which it could apply them
		}
		c.updateCatalog(m, info.Parts, e.Deltas)
	}
	c.syncRoutes(m)
	if e.Kind == gossip.Died {
		fx.died = append(fx.died, m.ID)
		for _, l := range m.links {
			if l.silent {
				fx.aborted = append(fx.aborted, l)
			}
		}
	}
	if e.Kind == gossip.Departed {
		fx.left = append(fx.left, m.ID)
	}
	c.logEvent(e, m)
	c.publish(e.Kind, m)
}

// syncRoutes adds the functions of m to the routes. If m is dead or has left, it removes
// them instead. mu is held.
func (c *Cluster) syncRoutes(m *Member) {
	m.SetSuspect(m.state == gossip.Suspect)
	if m.state != gossip.Alive && m.state != gossip.Suspect {
		c.removeRoutes(m)
		m.offers = memberOffers{}
		return
	}
	if !m.routed {
		c.Routes.Replace(&m.Node, nil, nil, m.offers.all())
		m.routed = true
	}
}

// removeRoutes removes the functions of m from the routes. mu is held.
func (c *Cluster) removeRoutes(m *Member) {
	if m.routed {
		c.Routes.Replace(&m.Node, nil, m.offers.all(), nil)
		m.routed = false
	}
}

// updateCatalog updates the catalog of m, and the routes if they have it. If there are deltas,
// they are the changes since the catalog that m has. Otherwise parts has the whole
// catalog, followed by changes of it. mu is held.
func (c *Cluster) updateCatalog(m *Member, parts, deltas []string) {
	from := deltas
	var next *wire.Catalog
	if len(deltas) == 0 && len(parts) > 0 {
		catalog, err := wire.DecodeCatalog(parts[0])
		if err != nil {
			c.logInvalidCatalog(m, err)
			return
		}
		next, from = catalog, parts[1:]
	}
	// All changes are decoded before the first is applied. Otherwise, after an error, the
	// routes could have functions that the catalog lacks, and these would never be
	// removed.
	changes := make([]*wire.Delta, len(from))
	for i, text := range from {
		d, err := wire.DecodeDelta(text)
		if err != nil {
			c.logInvalidCatalog(m, err)
			return
		}
		changes[i] = d
	}
	if next == nil {
		for _, d := range changes {
			before := m.offers.base() // the routes need no more than the resources, unless these change
			if d.SetsResources {
				before = m.offers.all()
			}
			if m.routed {
				c.Routes.Apply(&m.Node, nil, before, d)
			}
			m.offers.apply(d)
		}
		return
	}
	if len(changes) > 0 {
		next = next.Apply(wire.MergeDeltas(changes))
	}
	if m.routed {
		c.Routes.Replace(&m.Node, nil, m.offers.all(), next)
	}
	m.offers = memberOffers{catalog: next}
}

// logInvalidCatalog logs that the catalog of m can't be decoded, which no node of this version
// causes. m keeps its earlier catalog, which is better than none. mu is held.
func (c *Cluster) logInvalidCatalog(m *Member, err error) {
	if c.node.LogThrottle.Allow("unreadable catalog " + m.ID) {
		name, id := m.name, m.ID
		c.deferLog(func() {
			c.node.Log.Warn("the list of a node's functions can't be read: its earlier list is used", "peer_name", name, "peer_id", id, "err", err)
		})
	}
}

// logEvent logs a change of m. mu is held.
func (c *Cluster) logEvent(e gossip.Event, m *Member) {
	level, text := slog.LevelInfo, ""
	switch e.Kind {
	case gossip.Joined:
		text = "node joined"
	case gossip.Suspected:
		text = "node suspected: it is avoided"
	case gossip.Recovered:
		text = "node recovered"
	case gossip.Departed:
		text = "node left"
	case gossip.Died:
		level, text = slog.LevelWarn, "node died"
	default:
		return
	}
	name, id, urls := m.name, m.ID, strings.Join(m.urls, ",")
	duplicate := e.Kind == gossip.Joined && c.hasDuplicateName(m)
	c.deferLog(func() {
		if c.node.Draining() {
			level = slog.LevelDebug // a node that drains loses sight of the others: that is no news
		}
		c.node.Log.Log(c.node.Context(), level, text, "peer_name", name, "peer_id", id, "url", urls)
		if duplicate {
			c.node.Log.Warn("two nodes have the same name: OnNode with this name calls the one that was started last", "peer_name", name, "peer_id", id)
		}
	})
}

// logWarning logs something rare that the machine reports: each kind once an hour for a node.
// mu is held.
func (c *Cluster) logWarning(w gossip.Warning) {
	if c.node.LogThrottle.Allow("gossip " + w.Kind.String() + " " + w.ID) {
		c.deferLog(func() { c.node.Log.Warn(warningMessages[w.Kind], "peer_id", w.ID, "reported_by", w.From) })
	}
}

// warningMessages are the texts of these log lines.
var warningMessages = map[gossip.WarningKind]string{
	gossip.IDConflict:     "another process uses this node's id, or has used it: this node contradicts what it says",
	gossip.TooManyMembers: "the cluster has more nodes than this one can keep track of: it ignores the rest",
	gossip.Malformed:      "gossip that contradicts itself is ignored",
	gossip.StampExhausted: "this node can't contradict what other nodes say of it any more: restart it",
}
