package cluster

import "github.com/mpreg/mpreg/internal/wire"

// Notify sends a one-way frame to the node with the given ID, if there is a link to it.
func (c *Cluster) Notify(id string, fill func(*wire.Frame)) {
	if m := c.ByID(id); m != nil {
		if l := m.best.Load(); l != nil {
			l.Peer.TrySend(fill)
		}
	}
}
