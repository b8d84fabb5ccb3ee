package departure

import (
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/wire"
)

// A key identifies a departure in the whole cluster. The serial is the node's incarnation if the node itself has gone,
// restartSerial for a restart, and a number above any incarnation for the exit of a worker.
type key struct {
	nodeID string
	serial uint64
}

// restartSerial identifies the restart of a node's workers. A node has at most one.
const restartSerial = 0

// A shard is a function at one loc.
type shard struct{ function, loc string }

// An entry is a current departure, with what the provider offered. Its shards count as missing until they are retired,
// which happens when a live provider registers or deliberately withdraws them.
//
// For example, a node dies with f at {a, gpu}, and another node registers f at {a}. The shard a is then retired, except
// for queries that require gpu, which the new offer cannot serve.
//
// An entry stays until it expires, even if all its offers are retired, so that a peer's outdated copy cannot bring them
// back.
type entry struct {
	Departure
	key     key    // set by table.add
	relayed bool   // the entry came from a relay, not from the node that it concerns
	sinceMS uint64 // the time of another node's restart by that node's clock; see Record.learnRestart

	resources []string                       // the locs of the provider's node, which apply to every offer
	offers    map[string]map[string][]string // the locs of each offer, by function and then by setKey
	locs      map[string]bool                // all locs and resources; only these are recorded in retired
	size      int                            // see maxExpiringSize

	// retired maps each retired shard to all the locs of the offer that retired it.
	retired map[shard][]string
}

// newEntry returns the entry for a departure. An offer without locs or resources has no shard to report, so it is
// dropped, except in a restart, for which calls wait. Strings are copied; see route.CloneLocs.
func newEntry(d Departure, offers []wire.OfferKey, resources []string) *entry {
	e := &entry{
		Departure: d, resources: route.CloneLocs(resources), size: len(resources),
		offers: make(map[string]map[string][]string), locs: make(map[string]bool), retired: make(map[shard][]string),
	}
	for _, o := range offers {
		if len(o.Locs)+len(resources) == 0 && !d.restarting() {
			continue
		}
		if e.offers[o.Name] == nil {
			e.offers[strings.Clone(o.Name)] = make(map[string][]string)
		}
		locs := route.CloneLocs(o.Locs)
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

// setKey returns a map key for a sorted set of locs.
func setKey(locs []string) string { return strings.Join(locs, "\x00") }

// A retirement is an offer that a live provider has registered or withdrawn.
type retirement struct {
	function string
	key      string   // the setKey of the offer's locs, without the resources
	locs     []string // the offer's locs and its node's resources
}

func newRetirement(function string, locs, resources []string) retirement {
	return retirement{function: function, key: setKey(locs), locs: slices.Concat(locs, resources)}
}

// retire marks the shards that e has in common with r as retired, and reports whether that has retired anything new.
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
	// An offer with the same locs and all the resources replaces the departed offer completely, which then need not be
	// listed for other nodes. This is the common case after a restart.
	if registry.ContainsAll(r.locs, e.resources) {
		delete(offers, r.key)
	}
	if len(offers) == 0 {
		delete(e.offers, r.function)
	}
	return changed || len(e.offers) == 0
}

// covers reports whether the locs of an earlier retirement make a retirement with locs redundant. Only locs that occur
// in e are compared. Otherwise each registration would change every entry with which it shares a loc.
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

// addShards adds the missing shards of the matching offers to found, by loc. A retired shard is left out only if the
// offer that retired it also has all the required locs.
func (e *entry) addShards(found map[string]Departure, function string, required []string) {
	for _, locs := range e.matches(function, required) {
		for _, loc := range locs {
			by, retired := e.retired[shard{function, loc}]
			if !retired || !registry.ContainsAll(by, required) {
				found[loc] = bestExplanation(found[loc], e.Departure)
			}
		}
	}
}
