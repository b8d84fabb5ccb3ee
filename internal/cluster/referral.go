package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/nodestate"
)

const (
	maxReferrals     = 8           // nodes advertised to a client
	referralPoolSize = 64          // nodes advertised to all clients together; a change of any notifies every client
	referralDelay    = time.Second // batches changes
)

// A referralPool holds the members whose URLs this node advertises to its clients. A member stays in the pool as long
// as it is eligible, because each change sends a message to every client.
type referralPool struct {
	node          *nodestate.State
	tasks         *tasks
	table         *memberTable
	notifyClients func() // Network.SendReferrals; set by Cluster.Start

	// The remaining fields are guarded by memberTable.mu.
	advertised    []*Member
	notifyPending bool // notifyLater is waiting for referralDelay
}

// Referrals returns the URLs of some other nodes, so that a client configured with only this node's
// URL can fail over. Each call returns a new sample in random order, so that the clients spread out
// even if they try the URLs in order.
func (c *Cluster) Referrals() []string {
	return c.referrals.sample()
}

// sample implements [Cluster.Referrals].
func (p *referralPool) sample() (urls []string) {
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	order := rand.Perm(len(p.advertised))
	for _, i := range order[:min(len(order), maxReferrals)] {
		urls = append(urls, p.advertised[i].urls[0])
	}
	return urls
}

// update selects the members to advertise and notifies clients if they changed. memberTable.mu must
// be held.
//
// A node with an authorizer or an access file advertises none: clients may not be allowed to know the other nodes, or
// this node may be the only one that guards them.
func (p *referralPool) update() {
	if p.node.Options.AuthorizesCalls() {
		return
	}
	eligible := func(m *Member) bool {
		return m.callable() && len(m.urls) > 0
	}
	kept := slices.DeleteFunc(slices.Clone(p.advertised), func(m *Member) bool { return !eligible(m) })
	for _, m := range p.table.members { // map order is random, so nodes advertise different members
		if len(kept) == referralPoolSize {
			break
		}
		if eligible(m) && !slices.Contains(kept, m) {
			kept = append(kept, m)
		}
	}
	if slices.Equal(kept, p.advertised) {
		return
	}
	p.advertised = kept
	if !p.notifyPending {
		p.notifyPending = true
		p.tasks.goroutines.Go(p.notifyLater)
	}
}

// notifyLater notifies all clients after referralDelay.
func (p *referralPool) notifyLater() {
	select {
	case <-time.After(referralDelay):
	case <-p.tasks.ctx.Done():
		return
	}
	p.table.mu.Lock()
	p.notifyPending = false
	p.table.mu.Unlock()
	p.notifyClients()
}
