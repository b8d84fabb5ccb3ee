package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
)

const (
	maxReferrals     = 8           // nodes advertised to a client
	referralPoolSize = 64          // nodes advertised to all clients together; a change of any notifies every client
	referralDelay    = time.Second // batches changes
)

// Referrals returns the URLs of some other nodes, so that a client configured with only this node's
// URL can fail over. Each call returns a new sample in random order, so that the clients spread out
// even if they try the URLs in order.
func (c *Cluster) Referrals() (urls []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	order := rand.Perm(len(c.referrals))
	for _, i := range order[:min(len(order), maxReferrals)] {
		urls = append(urls, c.referrals[i].urls[0])
	}
	return urls
}

// updateReferrals selects the members to advertise and notifies clients if they changed. c.mu must
// be held.
//
// A node with an authorizer advertises none: clients may not be allowed to know the other nodes, or
// this node may be the only one that guards them.
func (c *Cluster) updateReferrals() {
	if c.node.Options.AuthorizesCalls() {
		return
	}
	eligible := func(m *Member) bool {
		return m.known && len(m.urls) > 0 && (m.state == gossip.Alive || m.state == gossip.Suspect)
	}
	kept := slices.DeleteFunc(slices.Clone(c.referrals), func(m *Member) bool { return !eligible(m) })
	for _, m := range c.members { // map order is random, so nodes advertise different members
		if len(kept) == referralPoolSize {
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

// sendReferrals notifies all clients after referralDelay.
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
