package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A wildcard fan-out sees only the routing table, so it cannot tell a shard that never existed from one whose
// provider has gone. The cluster therefore remembers for a while what a node offered when it died or left, and what a
// worker offered when it exited. lost_gossip.go says how a node learns of these losses.

const (
	// lossTTL is how long a loss is reported: as long as gossip remembers a node that has gone.
	lossTTL = 10 * time.Minute

	// These limit the losses other than crashes, which gossip's member limit bounds. The oldest are forgotten first.
	maxLosses   = wire.MaxAbsences
	maxLossSize = 1 << 18 // offers plus their locs
)

// A Loss says why a shard has no provider.
type Loss struct {
	Crashed bool // this node saw the provider die, and it is still dead

	node  string // the name of the provider, or of the node of its worker
	cause wire.AbsenceCause
	since time.Time
}

// String describes the loss to a caller.
func (l Loss) String() string {
	switch l.cause {
	case wire.NodeDied:
		return fmt.Sprintf("its last provider, node %q, has died", l.node)
	case wire.WorkerExited:
		return fmt.Sprintf("its last provider, a worker of node %q, has exited", l.node)
	case wire.WorkerRestarting:
		return fmt.Sprintf("a worker of node %q that provided it has exited, and is restarting", l.node)
	default:
		return fmt.Sprintf("its last provider, node %q, has stopped", l.node)
	}
}

// RestartingSince returns when the shard's worker exited if it is being started again, and otherwise the zero time.
func (l Loss) RestartingSince() time.Time {
	if l.cause != wire.WorkerRestarting {
		return time.Time{}
	}
	return l.since
}

// explains reports whether l is a better reason for a missing shard than other.
func (l Loss) explains(other Loss) bool {
	if l.Crashed != other.Crashed {
		return l.Crashed
	}
	return l.since.After(other.since)
}

// A lossKey identifies a loss in the whole cluster. The serial of a node's own loss is its incarnation.
type lossKey struct {
	nodeID string
	serial uint64
}

type shard struct{ function, loc string }

// lostCatalog is what a provider offered when it went away. It stays until it expires, even if all its offers are
// retired, so that a peer's outdated copy cannot bring them back.
type lostCatalog struct {
	Loss
	key     lossKey // set by losses.add
	hearsay bool    // a third node reported it

	resources []string
	offers    map[string]map[string][]string // loc sets by function and by setKey
	locs      map[string]bool                // all locs and resources; bounds the size of retired
	size      int                            // see maxLossSize

	// retired holds the shards that another provider has since registered or withdrawn, with all the locs of
	// that provider's offer.
	retired map[shard][]string
}

// newLostCatalog keeps the offers that have a shard. It copies them, because decoded strings would keep a whole
// catalog in memory.
func newLostCatalog(loss Loss, offers []wire.OfferKey, resources []string) *lostCatalog {
	lost := &lostCatalog{
		Loss: loss, resources: cloneStrings(resources), size: len(resources),
		offers: make(map[string]map[string][]string), locs: make(map[string]bool), retired: make(map[shard][]string),
	}
	for _, o := range offers {
		if len(o.Locs)+len(resources) == 0 {
			continue
		}
		if lost.offers[o.Name] == nil {
			lost.offers[strings.Clone(o.Name)] = make(map[string][]string)
		}
		locs := cloneStrings(o.Locs)
		lost.offers[o.Name][setKey(locs)] = locs
		lost.size += 1 + len(locs)
		for _, loc := range locs {
			lost.locs[loc] = true
		}
	}
	for _, loc := range lost.resources {
		lost.locs[loc] = true
	}
	return lost
}

func setKey(locs []string) string { return strings.Join(locs, "\x00") }

func containsAll(locs, required []string) bool {
	return !slices.ContainsFunc(required, func(loc string) bool { return !slices.Contains(locs, loc) })
}

// A retirement is an offer that a live provider has registered or withdrawn.
type retirement struct {
	function string
	key      string   // the setKey of its own locs
	locs     []string // including the resources
}

func newRetirement(function string, locs, resources []string) retirement {
	return retirement{function: function, key: setKey(locs), locs: slices.Concat(locs, resources)}
}

// retire applies r, and reports whether that has retired anything new.
func (l *lostCatalog) retire(r retirement) (changed bool) {
	offers := l.offers[r.function]
	if offers == nil {
		return false
	}
	for _, loc := range r.locs {
		if s := (shard{r.function, loc}); l.locs[loc] && !l.covers(l.retired[s], r.locs) {
			l.retired[s] = r.locs
			changed = true
		}
	}
	if containsAll(r.locs, l.resources) { // the usual case after a restart, which leaves nothing to tell other nodes
		delete(offers, r.key)
	}
	if len(offers) == 0 {
		delete(l.offers, r.function)
	}
	return changed || len(l.offers) == 0
}

// covers reports whether earlier has all of locs that occur in l. Comparing all of them would make each
// registration change every loss with which it shares a loc.
func (l *lostCatalog) covers(earlier, locs []string) bool {
	return !slices.ContainsFunc(locs, func(loc string) bool { return l.locs[loc] && !slices.Contains(earlier, loc) })
}

// addLocs adds the locs of the offers that had all the required ones to found.
func (l *lostCatalog) addLocs(found map[string]Loss, function string, required []string) {
	for _, locs := range l.offers[function] {
		all := slices.Concat(locs, l.resources)
		if !containsAll(all, required) {
			continue
		}
		for _, loc := range all {
			by, retired := l.retired[shard{function, loc}]
			if (!retired || !containsAll(by, required)) && l.explains(found[loc]) {
				found[loc] = l.Loss
			}
		}
	}
}

// LostLocs returns the locs with which providers that have gone offered a function. Only offers that had all the
// required locs count. If node is not empty, only the node with that ID counts. Live members may still provide some of
// the locs.
func (c *Cluster) LostLocs(function, node string, required []string) map[string]Loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost.expire()
	found := make(map[string]Loss)
	for key, lost := range c.lost.catalogs {
		if node == "" || node == key.nodeID {
			lost.addLocs(found, function, required)
		}
	}
	unannounced := c.offers.Registry.Vacated()
	if len(unannounced) > 0 && (node == "" || node == c.node.ID) {
		c.lostWorkers(unannounced).addLocs(found, function, required)
	}
	c.addRestartingLocs(found, function, node, required)
	return found
}
