package cluster

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
)

// A node tells its clients of some other nodes, so that a client that was given the URL of one
// node need not stop with it. What a client does with that stands in discovery.go.

const (
	maxReferred   = 8           // how many nodes a client is told of
	collectOthers = time.Second // the time for which changes of them are collected
)

// refer chooses the nodes that clients are told of, and has clients told if there are others than
// before. mu is held.
//
// If the node has an authorizer, a client may not be allowed to know the others, or this node may be
// the only one that guards them.
func (c *Cluster) refer() {
	if o := &c.Self.Options; o.Authorize != nil || o.AuthorizeEntry != nil {
		return
	}
	there := func(m *Member) bool {
		return m.Known && len(m.urls) > 0 && (m.state == gossip.Alive || m.state == gossip.Suspect)
	}
	kept := slices.DeleteFunc(slices.Clone(c.referred), func(m *Member) bool { return !there(m) })
	for _, m := range c.members { // in a random order, so that nodes name different ones
		if len(kept) == maxReferred {
			break
		}
		if there(m) && !slices.Contains(kept, m) {
			kept = append(kept, m)
		}
	}
	if slices.Equal(kept, c.referred) {
		return
	}
	c.referred = kept
	if !c.telling {
		c.telling = true
		c.running.Go(c.tellClients)
	}
}

// tellClients tells all clients of this node of other nodes.
func (c *Cluster) tellClients() {
	select {
	case <-time.After(collectOthers):
	case <-c.dialing.Done():
		return
	}
	c.mu.Lock()
	c.telling = false
	c.mu.Unlock()
	c.network.SendReferrals()
}

// Referrals returns the URLs that clients are told.
func (c *Cluster) Referrals() (urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.referred {
		urls = append(urls, m.urls[0])
	}
	return urls
}
