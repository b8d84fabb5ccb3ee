package departure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Departure says how a provider went away.
type Departure struct {
	Crashed bool // this node saw the provider die, and it is still dead

	node  string // the name of the provider, or of the node of its worker
	cause wire.AbsenceCause
	since time.Time
}

// String explains to a caller why a shard is missing.
func (d Departure) String() string {
	switch d.cause {
	case wire.NodeDied:
		return fmt.Sprintf("its last provider, node %q, has died", d.node)
	case wire.WorkerExited:
		return fmt.Sprintf("its last provider, a worker of node %q, has exited", d.node)
	case wire.WorkerRestarting:
		return fmt.Sprintf("a worker of node %q that provided it has exited, and is restarting", d.node)
	default:
		return fmt.Sprintf("its last provider, node %q, has stopped", d.node)
	}
}

// reason returns the cause as in [observe.Activity.Lost].
func (d Departure) reason() string {
	switch d.cause {
	case wire.NodeDied:
		return "died"
	case wire.WorkerDisconnected:
		return "disconnected"
	case wire.WorkerExited, wire.OffersWithdrawn:
		return "unregistered"
	default:
		return "left"
	}
}

func (d Departure) restarting() bool { return d.cause == wire.WorkerRestarting }

// RestartingSince returns when the provider's worker exited if it is being started again, and otherwise the zero time.
func (d Departure) RestartingSince() time.Time {
	if !d.restarting() {
		return time.Time{}
	}
	return d.since
}

// better returns the departure that best explains a shard which both took with them: a restart, a crash, or the later one.
func better(a, b Departure) Departure {
	crashed := a.Crashed || b.Crashed
	switch {
	case a.restarting() != b.restarting():
		if b.restarting() {
			a = b
		}
	case a.Crashed != b.Crashed && !a.restarting():
		if b.Crashed {
			a = b
		}
	case b.since.After(a.since):
		a = b
	}
	a.Crashed = crashed
	return a
}

// A key identifies a departure in the whole cluster. The serial of a node's own departure is its incarnation.
type key struct {
	nodeID string
	serial uint64
}

// restartSerial identifies the restart of a node's workers. A node has at most one.
const restartSerial = 0

type shard struct{ function, loc string }

// An entry is a current departure, with what the provider offered. It stays until it expires, even if all its offers are
// retired, so that a peer's outdated copy cannot bring them back.
type entry struct {
	Departure
	key     key    // set by table.add
	hearsay bool   // a third node reported it
	sinceMS uint64 // of an entry that was learned, by the clock of the node that listed it

	resources []string
	offers    map[string]map[string][]string // loc sets by function and by setKey
	locs      map[string]bool                // all locs and resources; bounds the size of retired
	size      int                            // see maxExpiringSize

	// retired holds the shards that another provider has since registered or withdrawn, with all the locs of
	// that provider's offer.
	retired map[shard][]string
}

// newEntry keeps the offers that have a shard, or all those of a restart. It copies them, because decoded strings would
// keep a whole catalog in memory.
func newEntry(d Departure, offers []wire.OfferKey, resources []string) *entry {
	e := &entry{
		Departure: d, resources: cloneStrings(resources), size: len(resources),
		offers: make(map[string]map[string][]string), locs: make(map[string]bool), retired: make(map[shard][]string),
	}
	for _, o := range offers {
		if len(o.Locs)+len(resources) == 0 && !d.restarting() {
			continue
		}
		if e.offers[o.Name] == nil {
			e.offers[strings.Clone(o.Name)] = make(map[string][]string)
		}
		locs := cloneStrings(o.Locs)
		e.offers[o.Name][setKey(locs)] = locs
		e.size += 1 + len(locs)
		for _, loc := range locs {
			e.locs[loc] = true
		}
	}
	for _, loc := range e.resources {
		e.locs[loc] = true
	}
	return e
}

// cloneStrings copies decoded strings, each of which would keep its whole catalog in memory.
func cloneStrings(list []string) []string {
	clone := slices.Clone(list)
	for i, s := range clone {
		clone[i] = strings.Clone(s)
	}
	return clone
}

func setKey(locs []string) string { return strings.Join(locs, "\x00") }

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
func (e *entry) retire(r retirement) (changed bool) {
	offers := e.offers[r.function]
	if offers == nil {
		return false
	}
	for _, loc := range r.locs {
		if s := (shard{r.function, loc}); e.locs[loc] && !e.covers(e.retired[s], r.locs) {
			e.retired[s] = r.locs
			changed = true
		}
	}
	if registry.ContainsAll(r.locs, e.resources) { // the usual case after a restart, which leaves nothing to tell other nodes
		delete(offers, r.key)
	}
	if len(offers) == 0 {
		delete(e.offers, r.function)
	}
	return changed || len(e.offers) == 0
}

// covers reports whether earlier has all of locs that occur in e. Comparing all of them would make each
// registration change every entry with which it shares a loc.
func (e *entry) covers(earlier, locs []string) bool {
	return !slices.ContainsFunc(locs, func(loc string) bool { return e.locs[loc] && !slices.Contains(earlier, loc) })
}

// matches returns the locs, with the resources, of each offer of a function that had all the required ones.
func (e *entry) matches(function string, required []string) (list [][]string) {
	for _, locs := range e.offers[function] {
		if all := slices.Concat(locs, e.resources); registry.ContainsAll(all, required) {
			list = append(list, all)
		}
	}
	return list
}

// addShards adds the locs of the matching offers to found, unless they are retired.
func (e *entry) addShards(found map[string]Departure, function string, required []string) {
	for _, locs := range e.matches(function, required) {
		for _, loc := range locs {
			by, retired := e.retired[shard{function, loc}]
			if !retired || !registry.ContainsAll(by, required) {
				found[loc] = better(found[loc], e.Departure)
			}
		}
	}
}
