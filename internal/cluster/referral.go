package cluster

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
)

// A node tells its clients of some other nodes, so that a client that was given the URL of one
// node need not stop with it. What a client does with that stands in discovery.go.

const (
	maxReferrals  = 8           // how many nodes a client is told of
	referralDelay = time.Second // the time for which changes of them are collected
)

// updateReferrals chooses the nodes that clients are told of, and has clients told if there are others than
// before. mu is held.
//
// If the node has an authorizer, a client may not be allowed to know the others, or this node may be
// the only one that guards them.
func (c *Cluster) updateReferrals() {
	if o := &c.node.Options; o.Authorize != nil || o.AuthorizeEntry != nil {
		return
	}
	eligible := func(m *Member) bool {
		return m.known && len(m.urls) > 0 && (m.state == gossip.Alive || m.state == gossip.Suspect)
	}
	kept := slices.DeleteFunc(slices.Clone(c.referrals), func(m *Member) bool { return !eligible(m) })
	for _, m := range c.members { // in a random order, so that nodes name different ones
		if len(kept) == maxReferrals {
			break
		}
		if eligible(m) && !slices.Contains(kept, m) {
			kept = append(kept, m)
		}
	}
	if slices.Equal(kept, c.referrals) {
		return
	}
	c.referrals = kept
	if !c.referralsPending {
		c.referralsPending = true
		c.goroutines.Go(c.sendReferrals)
	}
}

// sendReferrals tells all clients of this node of other nodes.
func (c *Cluster) sendReferrals() {
	select {
	case <-time.After(referralDelay):
	case <-c.dialCtx.Done():
		return
	}
	c.mu.Lock()
	c.referralsPending = false
	c.mu.Unlock()
	c.network.SendReferrals()
}

// Referrals returns the URLs that clients are told.
func (c *Cluster) Referrals() (urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.referrals {
		urls = append(urls, m.urls[0])
	}
	return urls
}
