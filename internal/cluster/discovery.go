package cluster

import (
	"context"
	"net"
	"net/url"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
)

// This file feeds the seeds to the gossip machine, which decides when to dial them. Fixed URLs are passed once. Each
// seed name (a DNS name, or the function given to WithPeers) has a goroutine that resolves it periodically.

// StartSeeds starts resolving and dialing the configured peers. Call it once, after [Cluster.Start].
func (c *Cluster) StartSeeds() {
	c.table.mu.Lock()
	c.seeds.load()
	c.table.mu.Unlock()
	c.step(func(m *gossip.Machine, now time.Duration) { m.SetSeeds(now, c.seeds.fixed) })
	for _, name := range c.seeds.names {
		c.tasks.goroutines.Go(func() { c.resolveLoop(name) })
	}
}

// resolveLoop resolves a seed name periodically until dialing stops.
func (c *Cluster) resolveLoop(name string) {
	ctx := c.tasks.ctx
	for first := true; ; first = false {
		urls, err := c.seeds.lookup(ctx, name)
		settled := false
		c.step(func(m *gossip.Machine, now time.Duration) {
			if first {
				// Restart the period in which a seed's rejection makes this node unready; see Readiness.JoinError. A
				// slow lookup could otherwise use it up before the first dial.
				c.seeds.beginBootstrap()
			}
			if changed := c.seeds.recordLookup(name, urls, err); changed {
				m.SetSeeds(now, c.seeds.all())
			}
			settled = len(c.seeds.hosts) > 0 && c.table.hasLinks()
		})
		if err != nil && ctx.Err() == nil && c.node.LogThrottle.Allow("resolve "+name) {
			c.node.Log.Warn("cannot resolve peer hostname; retrying (logged at most once an hour)",
				"url", displayName(name), "err", err)
		}
		wait := resolveInterval
		if !settled {
			wait = resolveRetryInterval
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// lookup resolves an entry of seeds.names to one URL per address.
func (s *seeds) lookup(ctx context.Context, text string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	if text == config.PeersFuncURL {
		return config.ResolvePeers(ctx, s.node.Options.Peers)
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, err
	}
	addresses, err := net.DefaultResolver.LookupHost(ctx, u.Hostname())
	if err != nil {
		return nil, err
	}
	var urls []string
	for _, address := range addresses {
		resolved := *u
		resolved.Host = config.HostPort(address, u.Port())
		urls = append(urls, resolved.String())
	}
	slices.Sort(urls)
	return slices.Compact(urls), nil
}

// dialDone reports the result of a dial to the seeds and the gossip machine, in one step.
func (c *Cluster) dialDone(d gossip.Dial, result gossip.DialResult, started time.Time, err error) {
	c.step(func(m *gossip.Machine, now time.Duration) {
		c.seeds.recordDial(d.Seed, result.Node, started, err)
		m.DialDone(now, d, result)
	})
}
