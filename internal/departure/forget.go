package departure

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// historyTTL is how long the history keeps an offer that nobody provides or calls.
	historyTTL = 12 * time.Hour

	// keptOutages is how many of the latest offers without a provider outlive historyTTL, for callers such as nightly jobs.
	keptOutages = 512

	// maxTombstones limits the hashes that outlive the history. Beyond it, the oldest are dropped.
	maxTombstones = 8192

	// A deployment may start a replacement up to replacementLead before it stops the old node.
	replacementLead = time.Minute

	// Nodes that start within startSpread of each other are siblings, and not replacements.
	startSpread = 2 * time.Second
)

// instanceKeys are the keys of the resources that identify a process, and not its data.
var instanceKeys = []string{"host", "hostname", "instance", "ip", "node", "pod", "release", "version"}

// Forget drops the offers that are older than historyTTL. It keeps the latest outages, and the functions whose calls find
// no provider.
func (r *Record) Forget() {
	var dropped []*formerOffer
	var hashes []uint64
	present := r.newPresence()
	outages := 0
	for _, o := range slices.Backward(r.formerOffers(AnyFunction)) {
		if time.Since(o.since) < historyTTL || r.node.Failures.Unroutable(o.function) {
			continue
		}
		if outages < keptOutages && !present.supersedes(o) {
			outages++
			continue
		}
		dropped = append(dropped, o)
		hashes = present.appendTombstones(hashes, o)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.drop(dropped)
	r.tombstones.add(hashes)
	r.forgetResources()
}

// forgetResources drops the start times of the resources that neither a node nor the history has. r.mu must be held.
func (r *Record) forgetResources() {
	used := make(map[string]bool)
	for _, o := range r.history.all() {
		for _, resource := range o.resources {
			used[resource] = true
		}
	}
	maps.DeleteFunc(r.appeared, func(resource string, _ time.Time) bool {
		return !used[resource] && !r.routes.HasResource(resource) && !slices.Contains(r.offers.Resources(), resource)
	})
}

// noteResources records when resources have first appeared in the cluster. r.mu must be held.
func (r *Record) noteResources(resources []string, at time.Time) {
	for _, resource := range resources {
		if first, known := r.appeared[resource]; !known || at.Before(first) {
			r.appeared[strings.Clone(resource)] = at
		}
	}
}

// A presence compares former offers with what live nodes provide. It caches its lookups, and so serves one pass.
type presence struct {
	record   *Record
	appeared map[string]time.Time
	locs     map[string]map[string]bool // by function; see Record.providedLocs
}

func (r *Record) newPresence() presence {
	r.mu.Lock()
	defer r.mu.Unlock()
	return presence{r, maps.Clone(r.appeared), make(map[string]map[string]bool)}
}

func (p presence) of(function string) map[string]bool {
	if p.locs[function] == nil {
		p.locs[function] = p.record.providedLocs(function)
	}
	return p.locs[function]
}

// replaces reports whether a lost resource of o has a successor: a live provider's resource with the same key, which was
// new at about that time. Only instanceKeys qualify, because a new shard=3 does not replace a lost shard=2.
func (p presence) replaces(o *formerOffer, resource string) bool {
	if !slices.Contains(instanceKeys, keyOf(resource)) {
		return false
	}
	// Releases run side by side for as long as a canary takes, and the older one remains after a rollback.
	retired := keyOf(resource) == "release" && o.cause != wire.NodeDied
	notBefore := o.since
	if o.cause != wire.NodeDied {
		notBefore = notBefore.Add(-replacementLead)
	}
	for loc := range p.of(o.function) {
		at := p.appeared[loc]
		isNew := !at.Before(notBefore) && at.Sub(p.appeared[resource]) > startSpread
		if keyOf(loc) == keyOf(resource) && (isNew || retired) {
			return true
		}
	}
	return false
}

// keyOf returns "host" for "host=a", and "" for a loc without a key.
func keyOf(loc string) string { return loc[:max(strings.IndexByte(loc, '='), 0)] }

// supersedes reports whether a live node provides o, apart from resources that have been replaced.
func (p presence) supersedes(o *formerOffer) bool {
	kept := slices.DeleteFunc(slices.Clone(o.resources), func(resource string) bool {
		return !p.of(o.function)[resource] && p.replaces(o, resource)
	})
	return p.record.IsProvided(o.function, slices.Concat(o.locs, kept))
}

// appendTombstones appends the hashes of the parts of o that nobody provides.
func (p presence) appendTombstones(hashes []uint64, o *formerOffer) []uint64 {
	for _, loc := range append([]string{anyLoc}, o.locs...) {
		if !p.of(o.function)[loc] {
			hashes = append(hashes, tombstoneOf(o.function, loc))
		}
	}
	for _, resource := range o.resources {
		if !p.of(o.function)[resource] {
			hashes = append(hashes, tombstoneOf("", resource)) // one for all functions of the node
		}
	}
	return hashes
}

// tombstones holds a hash of each forgotten function, shard and resource, oldest first. They take 8 bytes each, and let
// even a weekly job learn that a function is down, and not misspelled. A published slice is immutable.
type tombstones []uint64

var tombstoneSeed = maphash.MakeSeed()

func tombstoneOf(function, loc string) uint64 {
	return maphash.Comparable(tombstoneSeed, shard{function, loc})
}

func (t *tombstones) add(hashes []uint64) {
	if len(hashes) == 0 {
		return
	}
	var kept []uint64
	seen := make(map[uint64]bool)
	for _, hash := range slices.Backward(slices.Concat(*t, hashes)) {
		if !seen[hash] && len(kept) < maxTombstones {
			seen[hash] = true
			kept = append(kept, hash)
		}
	}
	slices.Reverse(kept)
	*t = kept
}

// wasForgotten reports whether each part of a call that nobody provides has a tombstone, and there is such a part.
func (r *Record) wasForgotten(t tombstones, function string, locs []string) bool {
	if len(t) == 0 {
		return false
	}
	missing := !r.IsProvided(function, nil)
	if missing && !slices.Contains(t, tombstoneOf(function, anyLoc)) && !r.Remembers(function) {
		return false
	}
	for _, loc := range locs {
		if r.IsProvided(function, []string{loc}) {
			continue
		}
		if !slices.Contains(t, tombstoneOf(function, loc)) && !slices.Contains(t, tombstoneOf("", loc)) {
			return false
		}
		missing = true
	}
	return missing
}

// Remembers reports whether the history has an offer of a function.
func (r *Record) Remembers(function string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.history.byFunction[function] != nil
}
