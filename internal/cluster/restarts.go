package cluster

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// A node lists the offers of its restarting workers as an absence, in the change that removes them. Unlike a loss, that
// covers offers without a shard, and only the node itself ends it: it does not expire, and is neither retired nor relayed.

// restartSerial identifies that absence among those of its node.
const restartSerial = 0

// A nodeRestart is the restart on one node. It is immutable.
type nodeRestart struct {
	*registry.Restart
	name      string
	resources []string
	sinceMS   uint64 // by that node's clock
}

// restarts holds those of the live members. It has its own lock, because failing calls read it.
type restarts struct {
	mu     sync.RWMutex
	byNode map[string]nodeRestart
}

// learn applies the absences of a member's catalog or change, which are either a whole list or edits. It must precede the
// update of the routes, so that a call that misses a route finds the restart.
func (t *restarts) learn(m *Member, absences []wire.Absence, whole bool) {
	i := slices.IndexFunc(absences, func(a wire.Absence) bool { return a.Node == m.ID && a.Serial == restartSerial })
	switch {
	case i >= 0 && absences[i].Cause == wire.WorkerRestarting:
		t.set(m, &absences[i])
	case i >= 0 || whole:
		t.remove(m.ID)
	}
}

func (t *restarts) set(m *Member, a *wire.Absence) {
	since := time.Now().Add(-absenceAge(a, m.routed))
	t.mu.Lock()
	defer t.mu.Unlock()
	if known, ok := t.byNode[m.ID]; ok && known.sinceMS >= a.SinceMS { // no worker has exited since
		since = known.Since
	}
	restart := registry.NewRestart(since, func(yield func(string, []string) bool) {
		for _, o := range a.Offers {
			if !yield(strings.Clone(o.Name), cloneStrings(o.Locs)) {
				return
			}
		}
	})
	if t.byNode == nil {
		t.byNode = make(map[string]nodeRestart)
	}
	t.byNode[m.ID] = nodeRestart{Restart: restart, name: strings.Clone(a.Name), resources: cloneStrings(a.Resources), sinceMS: a.SinceMS}
}

func (t *restarts) remove(nodeID string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byNode, nodeID)
}

// eachMatch visits the locs, with the resources, of the expected offers of a function that have all the required ones.
func (r nodeRestart) eachMatch(function string, required []string, visit func(nodeRestart, []string)) {
	for _, locs := range r.Offers[function] {
		if all := slices.Concat(locs, r.resources); containsAll(all, required) {
			visit(r, all)
		}
	}
}

// eachRestart is [nodeRestart.eachMatch] for the node with the given ID or name, or for all if that is empty.
func (c *Cluster) eachRestart(function, node string, required []string, visit func(nodeRestart, []string)) {
	match := func(id string, r nodeRestart) {
		if node == "" || node == id || node == r.name {
			r.eachMatch(function, required, visit)
		}
	}
	if own := c.offers.Registry.Restart(); own != nil {
		match(c.node.ID, nodeRestart{Restart: own, name: c.node.Name(), resources: c.offers.Resources()})
	}
	c.restarts.mu.RLock()
	defer c.restarts.mu.RUnlock()
	for id, r := range c.restarts.byNode {
		match(id, r)
	}
}

// RestartingSince returns the latest exit of a restarting worker that offered a function with all of locs, or the zero
// time if there is none. If node is not empty, only the node with that ID or name counts.
func (c *Cluster) RestartingSince(function, node string, locs []string) (since time.Time) {
	c.eachRestart(function, node, locs, func(r nodeRestart, _ []string) {
		if r.Since.After(since) {
			since = r.Since
		}
	})
	return since
}

// addRestartingLocs marks the locs that restarting workers are expected to provide again; see [Cluster.LostLocs].
func (c *Cluster) addRestartingLocs(found map[string]Loss, function, node string, required []string) {
	c.eachRestart(function, node, required, func(r nodeRestart, locs []string) {
		for _, loc := range locs {
			if known := found[loc]; r.Since.After(known.RestartingSince()) {
				found[loc] = Loss{Crashed: known.Crashed, node: r.name, cause: wire.WorkerRestarting, since: r.Since}
			}
		}
	})
}

// restartAbsence returns this node's restart in wire form, with as many offers as the budget allows. Without a restart,
// it is the edit that removes that absence. c.mu must be held.
func (c *Cluster) restartAbsence(restart *registry.Restart) wire.Absence {
	a := wire.Absence{Node: c.node.ID, Serial: restartSerial}
	budget := c.absences.limit
	if restart == nil || !budget.spend(c.node.ID+c.node.Name(), c.resources) {
		return a
	}
	a.Name = c.node.Name()
	a.Cause = wire.WorkerRestarting
	a.SinceMS = uint64(restart.Since.UnixMilli())
	a.Resources = c.resources
	for _, function := range slices.Sorted(maps.Keys(restart.Offers)) {
		for _, locs := range restart.Offers[function] {
			if !budget.spend(function, locs) {
				return a
			}
			a.Offers = append(a.Offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	return a
}

// appendRestart adds this node's restart to a whole list of absences, or its change to a list of edits. c.mu must be held.
func (c *Cluster) appendRestart(list []wire.Absence, whole, newResources bool) []wire.Absence {
	restart := c.offers.Registry.Restart()
	changed := restart != c.announcedRestart || restart != nil && newResources
	c.announcedRestart = restart
	if !whole && !changed {
		return list
	}
	if a := c.restartAbsence(restart); !whole || len(a.Offers) > 0 {
		return append(list, a)
	}
	return list
}
