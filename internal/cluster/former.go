package cluster

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/wire"
)

// The node remembers the offers that have gone away, so that it can tell an operator which functions and shards
// have no provider, and tell their names from misspelled ones. Routing never reads them; compare lost.go.

// Why an offer went away.
const (
	providerDied = "died"
	providerLeft = "left"
	unregistered = "unregistered"
	disconnected = "disconnected" // a worker's connection broke; to other nodes, its offers are unregistered
)

// maxFormerSize limits the remembered offers plus their locs. Beyond it the oldest are forgotten.
const maxFormerSize = 1 << 16

// A formerOffer is an offer that a node no longer has. Other nodes may still have it. It is immutable.
type formerOffer struct {
	function, key   string
	locs, resources []string // sorted
	node, reason    string
	since           time.Time
	slot            route.Slot // in formerFunction.index
}

func (o *formerOffer) size() int { return 1 + len(o.locs) + len(o.resources) }

// served returns the locs that a call of the offer could name.
func (o *formerOffer) served() []string {
	return registry.SortedSet(slices.Concat(o.locs, o.resources))
}

// formerFunction holds the former offers of one function.
type formerFunction struct {
	byKey map[string]*formerOffer // by locs and resources
	index route.Index[*formerOffer]
}

// formerOffers has its own lock, because failing calls read it.
type formerOffers struct {
	mu         sync.RWMutex
	byFunction map[string]*formerFunction
	size       int
}

// add remembers that the named node no longer has the given offers.
func (f *formerOffers) add(offers []wire.OfferKey, resources []string, node, reason string) {
	if len(offers) == 0 {
		return
	}
	now, suffix := time.Now(), keySuffix(resources)
	resources = cloneStrings(resources)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byFunction == nil {
		f.byFunction = make(map[string]*formerFunction)
	}
	for _, offer := range offers {
		o := &formerOffer{
			function: strings.Clone(offer.Name), key: strings.Join(offer.Locs, "\x00") + suffix, locs: cloneStrings(offer.Locs),
			resources: resources, node: node, reason: reason, since: now,
		}
		if old := f.find(o.function, o.key); old != nil {
			if old.reason == disconnected && reason == unregistered && old.node == node {
				continue // this is the announcement of that loss
			}
			f.remove(old)
		}
		f.insert(o)
	}
	if f.size > maxFormerSize {
		f.shrink()
	}
}

func keySuffix(resources []string) string { return "\x00\x00" + strings.Join(resources, "\x00") }

// RecordWorkerLoss remembers that this node has withdrawn offers because their last worker's connection broke.
func (c *Cluster) RecordWorkerLoss(offers []wire.OfferKey) {
	c.former.add(offers, c.offers.Resources(), c.node.Name(), disconnected)
}

// restore forgets the loss of offers that this node has again.
func (f *formerOffers) restore(offers []wire.Offer, resources []string) {
	suffix := keySuffix(resources)
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range offers {
		if o := f.find(offers[i].Name, strings.Join(offers[i].Locs, "\x00")+suffix); o != nil {
			f.remove(o)
		}
	}
}

// find returns an offer, or nil. f.mu must be held.
func (f *formerOffers) find(function, key string) *formerOffer {
	if offers := f.byFunction[function]; offers != nil {
		return offers.byKey[key]
	}
	return nil
}

// insert adds an offer with a new key. f.mu must be held.
func (f *formerOffers) insert(o *formerOffer) {
	offers := f.byFunction[o.function]
	if offers == nil {
		offers = &formerFunction{byKey: make(map[string]*formerOffer)}
		f.byFunction[o.function] = offers
	}
	offers.byKey[o.key] = o
	o.slot = offers.index.Add(o.served(), o)
	f.size += o.size()
}

// remove forgets an offer. f.mu must be held.
func (f *formerOffers) remove(o *formerOffer) {
	offers := f.byFunction[o.function]
	delete(offers.byKey, o.key)
	offers.index.Remove(o.served(), o.slot)
	f.size -= o.size()
	if len(offers.byKey) == 0 {
		delete(f.byFunction, o.function)
	}
}

// cloneStrings copies decoded strings, each of which would keep its whole catalog in memory.
func cloneStrings(list []string) []string {
	clone := slices.Clone(list)
	for i, s := range clone {
		clone[i] = strings.Clone(s)
	}
	return clone
}

// shrink forgets the oldest offers, and enough of them that sorting is rare. f.mu must be held.
func (f *formerOffers) shrink() {
	for _, o := range oldestFirst(f.all()) {
		if f.size <= maxFormerSize*3/4 {
			return
		}
		f.remove(o)
	}
}

// all returns the offers. f.mu must be held.
func (f *formerOffers) all() (list []*formerOffer) {
	for _, offers := range f.byFunction {
		list = slices.AppendSeq(list, offers.index.All())
	}
	return list
}

func oldestFirst(list []*formerOffer) []*formerOffer {
	slices.SortFunc(list, func(a, b *formerOffer) int { return a.since.Compare(b.since) })
	return list
}

// removedOffers returns the offers of a catalog that the next one lacks, or has with other resources.
func removedOffers(before, next *wire.Catalog) (removed []wire.OfferKey) {
	key := func(o *wire.Offer) string { return o.Name + "\x00" + strings.Join(o.Locs, "\x00") }
	kept := make(map[string]bool)
	if len(before.Functions) > 0 && slices.Equal(before.Resources, next.Resources) {
		for i := range next.Functions {
			kept[key(&next.Functions[i])] = true
		}
	}
	for i := range before.Functions {
		if o := &before.Functions[i]; !kept[key(o)] {
			removed = append(removed, wire.OfferKey{Name: o.Name, Locs: o.Locs})
		}
	}
	return removed
}

// addChange remembers the offers that d removes from a catalog. If d sets the resources, the catalog must be
// complete.
func (f *formerOffers) addChange(before *wire.Catalog, d *wire.Delta, node string) {
	f.add(d.Removed, before.Resources, node, unregistered)
	if d.SetsResources {
		f.add(removedOffers(before, emptyCatalog), before.Resources, node, unregistered)
	}
}

// Identify finds the registration that serves, or once served, the calls of f.Function with the given locs. It
// sets f's target, and whether that and the function are known. If several registrations of other nodes match, or
// none does, the target has the locs of the call.
func (c *Cluster) Identify(f *observe.Failure, locs []string, sharded bool) {
	var matches [][]string
	collect := func(registered, _ []string) (more bool) {
		if len(matches) == 0 || !slices.Equal(matches[0], registered) {
			matches = append(matches, registered)
		}
		return len(matches) < 2
	}
	if o, _ := c.offers.Match(f.Function, locs); o != nil {
		collect(o.Locs, nil)
	} else if c.Routes.EachMatch(f.Function, locs, "", collect); len(matches) == 0 {
		f.Provided = c.former.eachMatch(f.Function, locs, collect)
	}
	if f.Registered = len(matches) > 0; len(matches) == 1 {
		f.Target = observe.NewTarget(f.Function, matches[0], locs, sharded)
	} else {
		f.Locs = slices.Compact(slices.Sorted(slices.Values(locs)))
	}
	if f.Provided = f.Provided || f.Registered || c.Routes.Has(f.Function); !f.Provided {
		o, _ := c.offers.Match(f.Function, nil)
		f.Provided = o != nil
	}
}

// HadProvider reports whether some node is known to have provided the function.
func (c *Cluster) HadProvider(function string) bool {
	c.former.mu.RLock()
	defer c.former.mu.RUnlock()
	return c.former.byFunction[function] != nil
}

// eachMatch is like [route.Table.EachMatch], and reports whether the function has any former offer.
func (f *formerOffers) eachMatch(function string, locs []string, visit func(offered, resources []string) bool) bool {
	f.mu.RLock()
	defer f.mu.RUnlock()
	offers := f.byFunction[function]
	if offers == nil {
		return false
	}
	for o := range offers.index.Matches(locs, nil) {
		if !visit(o.locs, o.resources) {
			break
		}
	}
	return true
}

// AddLosses marks the registrations and shards that have lost their last provider, if wanted accepts their
// function and the time since.
func (c *Cluster) AddLosses(report *observe.Report, wanted func(function string, age time.Duration) bool) {
	c.former.mu.RLock()
	offers := c.former.all()
	c.former.mu.RUnlock()
	provided := make(map[string]map[string]bool)
	for _, o := range oldestFirst(offers) { // so that the last provider is named
		age := time.Since(o.since)
		if !wanted(o.function, age) {
			continue
		}
		if provided[o.function] == nil {
			provided[o.function] = c.providedLocs(o.function)
		}
		has := func(loc string) bool { return provided[o.function][loc] }
		mark := func(shard string) {
			a := report.Entry(observe.Target{Function: o.function, Locs: o.locs, Shard: shard})
			a.Lost, a.LostNode, a.LostMS, a.Unknown = o.reason, o.node, observe.Milliseconds(age), false
		}
		if !has("") || len(o.locs) > 0 && !slices.ContainsFunc(o.locs, has) {
			mark("")
		}
		for _, loc := range slices.Concat(o.locs, o.resources) {
			if !has(loc) {
				mark(observe.ShardOf(o.locs, []string{loc}, true))
			}
		}
	}
}

// providedLocs returns the locs at which some node provides a function, and "" if any does.
func (c *Cluster) providedLocs(function string) map[string]bool {
	set := make(map[string]bool)
	add := func(offered, resources []string) bool {
		set[""] = true
		for _, loc := range slices.Concat(offered, resources) {
			set[loc] = true
		}
		return true
	}
	c.offers.EachMatch(function, nil, add)
	c.Routes.EachMatch(function, nil, "", add)
	return set
}
