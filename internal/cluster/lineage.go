package cluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A seed may lead to any node, because the operator has named it. Any other address may have passed to another cluster
// with the same ID, so an unknown node there must have a founder or a hint in common with this one. That prevents
// accidents; keeping intruders out is the job of credentials.

// maxFounders is more than 1 so that a node with a slow clock does not displace all that two nodes share.
const maxFounders = 4

// founders are the oldest nodes that a node has heard of, oldest first. New nodes inherit the list, so it outlives the
// nodes on it and identifies the cluster. It is replaced, and never modified.
type founders []wire.Founder

// add keeps f if it is among the oldest.
func (list *founders) add(f wire.Founder) {
	i, _ := slices.BinarySearchFunc(*list, f, func(a, b wire.Founder) int {
		return cmp.Or(cmp.Compare(a.Incarnation, b.Incarnation), cmp.Compare(a.Node, b.Node))
	})
	if i < maxFounders && !list.has(f) {
		longer := slices.Insert(slices.Clone(*list), i, f)
		*list = longer[:min(len(longer), maxFounders)]
	}
}

func (list *founders) has(f wire.Founder) bool {
	return slices.ContainsFunc(*list, func(own wire.Founder) bool { return own.Node == f.Node })
}

// hasMet reports whether this node has ever had a link to another that both have accepted. c.mu must be held.
func (c *Cluster) hasMet() bool { return len(c.founders) > 1 }

// isStarting reports whether the sender of h may have yet to reach its seeds. It compares two clocks, so nothing
// important may depend on it.
func isStarting(h *wire.Hello) bool {
	return time.Since(time.UnixMilli(h.Incarnation)) < 2*bootstrapTimeout
}

// Introduce adds to this node's HELLO what a dialer needs to recognize its cluster.
func (c *Cluster) Introduce(h *wire.Hello) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.Founders = c.founders
	name := ""
	if !c.hasMet() && c.seeds.allTried() {
		name = c.node.Name()
	}
	h.Hints = c.hints(name, !c.hasMet())
	h.Hints = h.Hints[:min(len(h.Hints), wire.MaxHints)]
}

// hints returns what a node that has restarted without finding its cluster has in common with that: the name of its
// predecessor, if not empty, and the seeds that lead nowhere. A seed that works shows nothing, because its name may mean
// something else in another namespace. Names that do not resolve count only if asked for, because an outage of DNS hits
// all clusters at once. c.mu must be held.
func (c *Cluster) hints(name string, unresolved bool) (hashes []uint64) {
	add := func(text string) {
		sum := sha256.Sum256([]byte(text)) // the query of a seed may be secret
		hashes = append(hashes, binary.LittleEndian.Uint64(sum[:]))
	}
	if name != "" {
		add("name " + name)
	}
	working := make(map[string]bool) // IDs and URLs
	for id, m := range c.members {
		if m.callable() {
			working[id] = true
			for _, url := range m.urls {
				working[url] = true
			}
		}
	}
	for _, url := range c.seeds.all() {
		if o, tried := c.seeds.outcomes[url]; tried && !working[o.node] && !working[url] && !IsSelf(o.err) {
			add("seed " + c.seeds.hosts[url] + " " + url)
		}
	}
	for seedName := range c.seeds.failures {
		if unresolved && seedName != config.PeersFuncURL {
			add("seed " + seedName)
		}
	}
	return hashes
}

// checkRelated rejects the node that has responded to d at an address other than a seed's, unless it belongs to this cluster.
func (c *Cluster) checkRelated(d gossip.Dial, h *wire.Hello) *rpcerr.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine == nil { // AddLink rejects it
		return nil
	}
	_, known := c.machine.Member(h.Node)
	if known || h.Node == d.Node || slices.ContainsFunc(h.Founders, c.founders.has) {
		return nil
	}
	name := d.FormerName
	if m := c.members[d.Node]; m != nil {
		name = m.name
	}
	if c.nameInUse(name, d.Node) { // its successor is elsewhere
		name = ""
	}
	if slices.ContainsFunc(c.hints(name, true), func(hint uint64) bool { return slices.Contains(h.Hints, hint) }) {
		return nil
	}
	code := rpcerr.WrongCluster
	if isStarting(h) {
		code = rpcerr.Unavailable
	}
	return rpcerr.New(code, rpcerr.ExecutedNo,
		"node %q has an address that node %q knew, but belongs to another cluster; to merge the two, list one as a peer of the other",
		h.Name, c.node.Name())
}
