package cluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// lineage tells this node's cluster from another one with the same cluster ID and credentials.
//
// A seed may lead to any node, because the operator has named it. But nodes also dial the addresses of former members,
// which may have passed to another cluster. An unknown node at such an address must share a founder or a hint with this
// node; see founders and hints. The rule prevents accidental merges. Keeping intruders out is the job of credentials.
type lineage struct {
	node  *nodestate.State
	table *memberTable
	seeds *seeds

	founders founders // guarded by memberTable.mu
}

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

// hasMet reports whether this node has ever had a link that both ends accepted. The founders show this, because they
// start with only this node and gain the first peer. memberTable.mu must be held.
func (ln *lineage) hasMet() bool { return len(ln.founders) > 1 }

// isStarting reports whether the sender of h may have yet to reach its seeds. It compares the sender's start time with
// the local clock, so nothing important may depend on it.
func isStarting(h *wire.Hello) bool {
	return time.Since(time.UnixMilli(h.Incarnation)) < 2*bootstrapTimeout
}

// Introduce adds to this node's HELLO what a dialer needs to recognize its cluster.
func (c *Cluster) Introduce(h *wire.Hello) {
	c.lineage.introduce(h)
}

// introduce implements [Cluster.Introduce].
func (ln *lineage) introduce(h *wire.Hello) {
	ln.table.mu.Lock()
	defer ln.table.mu.Unlock()
	h.Founders = ln.founders
	name := ""
	if !ln.hasMet() && ln.seeds.allTried() {
		name = ln.node.Name()
	}
	h.Hints = ln.hints(name, !ln.hasMet())
	h.Hints = h.Hints[:min(len(h.Hints), wire.MaxHints)]
}

// hints returns hashes of what a node that has restarted without finding its cluster still has in common with the
// cluster: the name of its predecessor (name, unless empty) and the seeds that lead nowhere.
//
// A seed that works is no hint, because its name may mean something else in another namespace. Seed names that do not
// resolve count only if unresolved is set, because a DNS outage hits all clusters at once. memberTable.mu must be held.
func (ln *lineage) hints(name string, unresolved bool) (hashes []uint64) {
	add := func(text string) {
		sum := sha256.Sum256([]byte(text)) // the query of a seed may be secret
		hashes = append(hashes, binary.LittleEndian.Uint64(sum[:]))
	}
	if name != "" {
		add("name " + name)
	}
	working := make(map[string]bool) // IDs and URLs
	for id, m := range ln.table.members {
		if m.callable() {
			working[id] = true
			for _, url := range m.urls {
				working[url] = true
			}
		}
	}
	for _, url := range ln.seeds.all() {
		outcome, tried := ln.seeds.outcomes[url]
		leadsToMember := working[outcome.node] || working[url]
		if tried && !leadsToMember && !IsSelf(outcome.err) {
			add("seed " + ln.seeds.hosts[url] + " " + url)
		}
	}
	for seedName := range ln.seeds.failures {
		if unresolved && seedName != config.PeersFuncURL {
			add("seed " + seedName)
		}
	}
	return hashes
}

// checkRelated rejects the node that has responded to d at an address other than a seed's, unless it belongs to this
// cluster.
func (ln *lineage) checkRelated(d gossip.Dial, h *wire.Hello) *rpcerr.Error {
	ln.table.mu.Lock()
	defer ln.table.mu.Unlock()
	if ln.table.machine == nil { // the cluster is closed, so AddLink rejects the link
		return nil
	}
	_, known := ln.table.machine.Member(h.Node)
	if known || h.Node == d.Node || slices.ContainsFunc(h.Founders, ln.founders.has) {
		return nil
	}
	name := d.FormerName
	if m := ln.table.members[d.Node]; m != nil {
		name = m.name
	}
	if ln.table.nameInUse(name, d.Node) { // the former member's successor runs elsewhere, so the name is no hint
		name = ""
	}
	if slices.ContainsFunc(ln.hints(name, true), func(hint uint64) bool { return slices.Contains(h.Hints, hint) }) {
		return nil
	}
	code := rpcerr.WrongCluster
	if isStarting(h) { // the node may yet join through its seeds, so the rejection is not final
		code = rpcerr.Unavailable
	}
	return rpcerr.New(code, rpcerr.ExecutedNo,
		"node %q has an address that node %q knew, but belongs to another cluster; to merge the two, list one as a peer of the other",
		h.Name, ln.node.Name())
}
