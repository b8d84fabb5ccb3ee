package departure

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxHistorySize limits the number of former offers plus their locs. Beyond it, the oldest offers are forgotten.
	maxHistorySize = 1 << 16

	// maxOutageBytes limits the outages that a joining node is sent. The message must be small, so that no catalog
	// overtakes it.
	maxOutageBytes = 32 << 10
)

// A formerOffer is an offer that has lost a provider, with the latest such departure. Other providers may still have
// the offer. A formerOffer is immutable once inserted, so it may be read without the lock.
type formerOffer struct {
	Departure
	function, key   string
	locs, resources []string   // sorted
	slot            route.Slot // the offer's position in formerFunction.index
}

// formerKey identifies an offer among the former offers of its function.
func formerKey(locs, resources []string) string { return setKey(locs) + "\x00\x00" + setKey(resources) }

func (o *formerOffer) size() int { return 1 + len(o.locs) + len(o.resources) }

// served returns the locs that a call of the offer could name.
func (o *formerOffer) served() []string {
	return registry.SortedSet(slices.Concat(o.locs, o.resources))
}

// outranks reports whether o keeps its departure when d is reported for the same offer. The later departure wins, with
// one exception: a node withdraws the offers of a disconnected worker, and the withdrawal must not hide the real cause.
func (o *formerOffer) outranks(d Departure) bool {
	announcesDisconnect := o.cause == wire.WorkerDisconnected && d.cause == wire.OffersWithdrawn && o.node == d.node
	return announcesDisconnect || o.since.After(d.since)
}

// formerFunction holds the former offers of one function.
type formerFunction struct {
	byKey map[string]*formerOffer // by formerKey
	index route.Index[*formerOffer]
}

// history remembers the last departure of each offer, so that errors and reports can distinguish a lost provider from a
// name that never existed. See [Record.Forget] and maxHistorySize for what it drops. The zero value is empty.
type history struct {
	byFunction map[string]*formerFunction
	size       int
}

// add remembers that offers have gone with d.
func (h *history) add(d Departure, offers []wire.OfferKey, resources []string) {
	if len(offers) == 0 {
		return
	}
	resources = route.CloneLocs(resources)
	for _, offer := range offers {
		k := formerKey(offer.Locs, resources)
		if old := h.find(offer.Name, k); old != nil {
			if old.outranks(d) {
				continue
			}
			h.remove(old)
		}
		h.insert(&formerOffer{Departure: d, function: strings.Clone(offer.Name), key: k, locs: route.CloneLocs(offer.Locs), resources: resources})
	}
	if h.size > maxHistorySize {
		h.shrink()
	}
}

// restore forgets offers that this node has again.
func (h *history) restore(offers []wire.Offer, resources []string) {
	for i := range offers {
		if o := h.find(offers[i].Name, formerKey(offers[i].Locs, resources)); o != nil {
			h.remove(o)
		}
	}
}

// find returns an offer, or nil.
func (h *history) find(function, key string) *formerOffer {
	if offers := h.byFunction[function]; offers != nil {
		return offers.byKey[key]
	}
	return nil
}

// insert adds an offer with a new key.
func (h *history) insert(o *formerOffer) {
	if h.byFunction == nil {
		h.byFunction = make(map[string]*formerFunction)
	}
	offers := h.byFunction[o.function]
	if offers == nil {
		offers = &formerFunction{byKey: make(map[string]*formerOffer)}
		h.byFunction[o.function] = offers
	}
	offers.byKey[o.key] = o
	o.slot = offers.index.Add(o.served(), o)
	h.size += o.size()
}

func (h *history) remove(o *formerOffer) {
	offers := h.byFunction[o.function]
	delete(offers.byKey, o.key)
	offers.index.Remove(o.served(), o.slot)
	h.size -= o.size()
	if len(offers.byKey) == 0 {
		delete(h.byFunction, o.function)
	}
}

// drop removes offers, unless later departures have replaced them. It copies the map, because a map never shrinks.
func (h *history) drop(offers []*formerOffer) {
	if len(offers) == 0 {
		return
	}
	for _, o := range offers {
		if h.find(o.function, o.key) == o {
			h.remove(o)
		}
	}
	h.byFunction = maps.Collect(maps.All(h.byFunction))
}

// shrink forgets the oldest offers. It frees a quarter of the limit, so that the history rarely has to be sorted.
func (h *history) shrink() {
	for _, o := range oldestFirst(h.all()) {
		if h.size <= maxHistorySize*3/4 {
			return
		}
		h.remove(o)
	}
}

func (h *history) all() (list []*formerOffer) {
	for _, offers := range h.byFunction {
		list = slices.AppendSeq(list, offers.index.All())
	}
	return list
}

func oldestFirst(list []*formerOffer) []*formerOffer {
	slices.SortFunc(list, func(a, b *formerOffer) int { return a.since.Compare(b.since) })
	return list
}

// eachMatch visits the former offers of a function that had all of locs, until visit returns false.
func (h *history) eachMatch(function string, locs []string, visit func(offered, resources []string) bool) {
	offers := h.byFunction[function]
	if offers == nil {
		return
	}
	for o := range offers.index.Matches(locs, nil) {
		if !visit(o.locs, o.resources) {
			return
		}
	}
}

// formerOffers returns the history of the functions that pass match, oldest first.
func (r *Record) formerOffers(match func(function string) bool) (list []*formerOffer) {
	r.mu.Lock()
	for function, offers := range r.history.byFunction {
		if match(function) {
			list = slices.AppendSeq(list, offers.index.All())
		}
	}
	r.mu.Unlock()
	return oldestFirst(list)
}

// Outages returns the former offers that nobody provides, for a node that joins. If not all fit, it prefers the latest
// of each function, so that a function with many shards does not crowd out the others.
func (r *Record) Outages() (list []wire.Departure) {
	offers := slices.DeleteFunc(r.formerOffers(AnyFunction), func(o *formerOffer) bool { return r.IsProvided(o.function, o.served()) })
	slices.Reverse(offers)
	// Put the latest offer of every function first, then the second latest of every function, and so on.
	rank := make(map[*formerOffer]int)
	count := make(map[string]int)
	for _, o := range offers {
		rank[o] = count[o.function]
		count[o.function]++
	}
	slices.SortStableFunc(offers, func(a, b *formerOffer) int { return cmp.Compare(rank[a], rank[b]) })
	budget := byteBudget(maxOutageBytes)
	for _, o := range offers {
		const timeBytes = 8
		budget -= timeBytes
		fits := budget.spend(o.node, o.resources) && budget.spend(o.function, o.locs)
		if !fits || len(list) == wire.MaxDepartures {
			break
		}
		list = append(list, wire.Departure{
			Node: r.node.ID, Name: o.node, Cause: o.cause, SinceMS: uint64(o.since.UnixMilli()),
			Resources: o.resources, Offers: []wire.OfferKey{{Name: o.function, Locs: o.locs}},
		})
	}
	return list
}

// LearnOutages adds another node's [Record.Outages] to the history. They explain errors, but make no shard count as
// missing.
func (r *Record) LearnOutages(list []wire.Departure) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range list {
		r.history.add(departureOf(&list[i], false), list[i].Offers, list[i].Resources)
	}
}
