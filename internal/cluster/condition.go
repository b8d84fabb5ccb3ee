package cluster

import (
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/nodestate"
)

// A Condition is a snapshot of how much of its cluster a node reaches, as of the last step of the gossip machine.
// Isolated implies CutOff, which implies MissesNodes.
type Condition struct {
	// Isolated means that the node has seeds other than itself but has reached no other node yet, or that it has lost
	// all its peers, the last of which did not leave. The node still serves, but its view of the cluster may be
	// incomplete.
	Isolated bool
	// CutOff means that the node is isolated, or has recently lost most of its cluster.
	CutOff bool
	// MissesNodes means that the node is isolated, or that another node has failed and has not been replaced.
	MissesNodes bool

	// Joining means that the node has neither finished its first exchange of catalogs nor given up on it. Until then,
	// other providers of its functions should keep running. Once false, Joining stays false. See also
	// [Cluster.AdvanceJoin].
	Joining bool
	// Stalling means that this process keeps pausing; see [gossip.Machine.Stalling].
	Stalling bool
	// HasNamesake means that another alive node has this node's name.
	HasNamesake bool

	// Alive is the number of nodes that gossip lists as alive, including this node. Suspects do not count, and a direct
	// link is not required. Alive is 1 while the node is isolated.
	Alive int
	// Shrunk is zero unless nodes have failed without being replaced, and gossip has since forgotten all of them.
	Shrunk Shrinkage
}

// A Shrinkage compares the number of alive nodes before a loss with the number now.
type Shrinkage struct{ From, To int }

// Condition returns the node's condition. It takes no lock and does not allocate, so every call may use it.
func (c *Cluster) Condition() Condition { return *c.condition.published.Load() }

// publishCondition updates the result of Condition. memberTable.mu must be held.
func (c *Cluster) publishCondition() { c.condition.publish(c.Readiness.joining()) }

// A conditionTracker computes the [Condition].
type conditionTracker struct {
	node    *nodestate.State
	table   *memberTable
	seeds   *seeds
	lineage *lineage

	// published is read without a lock, so its value is replaced and never modified.
	published atomic.Pointer[Condition]

	// The remaining fields are guarded by memberTable.mu.
	alive        int  // number of alive nodes, including this node
	failed       int  // number of suspect or dead nodes that are still listed, and have no successor
	fullSize     int  // the value of alive when no node was last missing
	incomplete   bool // some node has failed and has not been replaced, even if it is forgotten by now
	lastPeerDied bool // the latest member to go died rather than left
	hasNamesake  bool
	stalling     bool
}

func newConditionTracker(node *nodestate.State, table *memberTable, seeds *seeds, lineage *lineage) *conditionTracker {
	ct := &conditionTracker{node: node, table: table, seeds: seeds, lineage: lineage, alive: 1, fullSize: 1}
	ct.published.Store(&Condition{Joining: true, Alive: 1})
	return ct
}

// publish replaces the snapshot if the condition has changed. memberTable.mu must be held.
func (ct *conditionTracker) publish(joining bool) {
	isolated := ct.isolated()
	next := Condition{
		Isolated:    isolated,
		CutOff:      isolated || ct.failed > ct.alive,
		MissesNodes: isolated || ct.incomplete,
		Joining:     joining,
		Stalling:    ct.stalling,
		HasNamesake: ct.hasNamesake,
		Alive:       ct.alive,
	}
	if isolated {
		next.Alive = 1
	}
	if ct.incomplete && ct.failed == 0 {
		next.Shrunk = Shrinkage{From: ct.fullSize, To: ct.alive}
	}
	if next != *ct.published.Load() {
		changed := next // only this copy escapes, so a step that changes nothing does not allocate
		ct.published.Store(&changed)
	}
}

// isolated computes [Condition.Isolated]. memberTable.mu must be held.
func (ct *conditionTracker) isolated() bool {
	if ct.table.hasLinks() {
		return false
	}
	if !ct.lineage.hasMet() {
		return ct.seeds.mayLeadToOthers()
	}
	// An alive member's link is only being replaced. If that had failed, the member would be suspect.
	anyAlive := false
	for _, m := range ct.table.members {
		if !m.callable() {
			continue
		}
		if m.state == gossip.Suspect {
			return true
		}
		anyAlive = true
	}
	return !anyAlive && ct.lastPeerDied
}

// setStalling records whether the process keeps pausing, and reports whether that has just begun. memberTable.mu must
// be held.
func (ct *conditionTracker) setStalling(stalling bool) (began bool) {
	began = stalling && !ct.stalling
	ct.stalling = stalling
	return began
}

// memberGone records whether the latest member to go has died or left. memberTable.mu must be held.
func (ct *conditionTracker) memberGone(died bool) { ct.lastPeerDied = died }

// countMembers runs after membership events. It counts addresses rather than IDs, so that a restarted node makes up for
// its crashed predecessor. memberTable.mu must be held.
func (ct *conditionTracker) countMembers() {
	census := &ct.table.census
	ct.alive = census.aliveAt.distinctWith(ct.node.URL())
	ct.failed = census.listedAt.distinctWith(ct.node.URL()) - ct.alive

	// Gossip forgets dead members, but a partition may last longer. The cluster stays incomplete until it regains its
	// size.
	stillSmaller := ct.incomplete && ct.alive < ct.fullSize
	ct.incomplete = ct.failed > 0 || stillSmaller
	if !ct.incomplete {
		ct.fullSize = ct.alive
	}
	ct.hasNamesake = ct.table.memberHasName(ct.node.Name(), ct.node.ID)
}
