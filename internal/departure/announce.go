package departure

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// maxListBytes limits the list of departures in the catalog, which must fit in one message. Departures that do not fit
// are known only to the nodes that observed them.
const maxListBytes = 256 << 10

// NeedsAnnouncement reports whether the departures in this node's catalog may be out of date.
func (r *Record) NeedsAnnouncement() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.expire()
	return len(r.current.changes) > 0 || r.relayRoleChanged()
}

// relayRoleChanged reports whether this node has to start or stop listing the departures of others. r.mu must be held.
func (r *Record) relayRoleChanged() bool {
	return len(r.current.entries) > 0 && r.listed.relaying != r.members.IsRelay()
}

// TakeListChanges returns how the list of departures in this node's catalog has changed since the last announcement, for a
// [wire.Delta]. If whole is true, list replaces the previous list. Otherwise list holds edits.
func (r *Record) TakeListChanges() (list []wire.Departure, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.expire()
	r.syncRestart()
	before := len(r.listed.sizes) // edit changes it, even if it fails
	if !r.relayRoleChanged() {
		if edits, ok := r.listed.edit(&r.current, r.listLimit()); ok {
			return edits, false
		}
	}
	list = r.listed.rebuild(&r.current, r.listLimit(), r.members.IsRelay())
	return list, before+len(list) > 0 // an empty list that stays empty is no change
}

// RebuildList rebuilds and returns the whole list of departures for this node's catalog. Later edits refer to this list.
func (r *Record) RebuildList() []wire.Departure {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listed.rebuild(&r.current, r.listLimit(), r.members.IsRelay())
}

// listLimit returns the size limit of a rebuilt list. Edits may add a quarter.
func (r *Record) listLimit() byteBudget {
	return byteBudget(min(maxListBytes, r.node.Config.MaxMessageBytes/8))
}

// catalogList tracks which entries of the table this node lists in its catalog, for peers that could not observe them.
// Every node lists the departures of its own workers. A relay, which is one of the oldest nodes, also lists the
// departures of other nodes. This role is unrelated to relaying calls.
//
// Sending the whole list with each change would be expensive, so changes are sent as edits. A rebuilt list leaves a
// margin below the limits of size and count. The list is rebuilt when edits have used up the margin, which spreads the
// cost of a rebuild over many edits.
type catalogList struct {
	self      string             // this node's ID
	relaying  bool               // this node was a relay at the last rebuild
	sizes     map[key]byteBudget // an upper bound of the encoded size of each listed entry
	size      byteBudget         // the sum of sizes
	truncated bool               // the last rebuild reached a limit, so entries may be missing
}

// includes reports whether an entry belongs in the list. A restart is listed only by its own node.
func (l *catalogList) includes(k key) bool {
	relayed := l.relaying && k.serial != restartSerial
	return k.nodeID == l.self || relayed
}

// rebuild returns a new list, and clears the pending changes of t. The budget goes first to this node's restart, then
// to its other entries, and then to relayed entries, each from newest to oldest.
func (l *catalogList) rebuild(t *table, budget byteBudget, relaying bool) (list []wire.Departure) {
	const maxCount = wire.MaxDepartures * 7 / 8 // leaves a margin for edits
	l.relaying = relaying
	l.size = 0
	clear(l.sizes)
	t.changes = make(map[key]entryChange)
	var own, others []*entry
	for _, e := range t.newestFirst() {
		switch {
		case !l.includes(e.key):
			continue
		case e.restarting():
			own = slices.Insert(own, 0, e)
		case e.key.nodeID == l.self:
			own = append(own, e)
		default:
			others = append(others, e)
		}
	}
	for _, e := range slices.Concat(own, others) {
		before := budget
		item := e.toWire(&budget)
		if len(item.Offers) > 0 && len(list) < maxCount {
			list = append(list, item)
			l.grow(e.key, before-max(budget, 0))
		}
	}
	l.truncated = budget < 0 || len(list) == maxCount
	return list
}

// edit turns the pending changes of t into edits of the list, and clears them. An edit with offers adds or replaces an
// item, an edit with only Retired extends an item, and an edit with neither removes an item.
//
// ok is false if the list must be rebuilt instead: either it has outgrown its margin, or it was truncated and has
// shrunk enough to take entries that were left out.
func (l *catalogList) edit(t *table, rebuiltLimit byteBudget) (edits []wire.Departure, ok bool) {
	limit := rebuiltLimit + rebuiltLimit/4
	sizeBefore := l.size
	changes := t.changes
	t.changes = make(map[key]entryChange)
	for k, change := range changes {
		if !l.includes(k) {
			continue
		}
		_, listed := l.sizes[k]
		if change.replaced {
			l.size -= l.sizes[k]
			delete(l.sizes, k)
		}
		edit := wire.Departure{Node: k.nodeID, Serial: k.serial} // a removal, unless it is filled in below
		budget := limit
		switch e := t.entries[k]; {
		case change.replaced && e != nil && len(e.offers) > 0:
			edit = e.toWire(&budget)
		case !listed: // peers have no item to extend or remove
			continue
		case !change.replaced:
			edit.Retired = slices.DeleteFunc(change.retired, func(o wire.OfferKey) bool { return len(o.Locs) > wire.MaxLocs })
			if len(edit.Retired) == 0 {
				continue
			}
			for _, o := range edit.Retired {
				budget.spend(o.Name, o.Locs)
			}
		}
		if budget < limit {
			l.grow(k, limit-budget)
		}
		edits = append(edits, edit)
	}
	overflows := l.size > limit || max(len(l.sizes), len(edits)) >= wire.MaxDepartures
	halfEmpty := l.size < rebuiltLimit/2 && len(l.sizes) < wire.MaxDepartures/2
	canRefill := l.truncated && l.size < sizeBefore && halfEmpty
	return edits, !overflows && !canRefill
}

func (l *catalogList) grow(k key, n byteBudget) {
	l.sizes[k] += n
	l.size += n
}

// A byteBudget is what remains of a size limit.
type byteBudget int64

// spend subtracts an upper bound of the encoded size of a name with locs, and reports whether they fit. If they do not,
// the budget stays negative, so nothing else fits afterwards.
func (b *byteBudget) spend(name string, locs []string) bool {
	const overhead = 8 // a length and the table indexes
	*b -= byteBudget(overhead + len(name))
	for _, loc := range locs {
		*b -= byteBudget(overhead + len(loc))
	}
	return *b >= 0
}

// toWire returns e in wire form, with as many offers as the budget allows, which may be none.
func (e *entry) toWire(budget *byteBudget) (item wire.Departure) {
	if len(e.offers) == 0 {
		return item
	}
	if fits := budget.spend(e.key.nodeID+e.node, e.resources); !fits {
		return item
	}
	item = wire.Departure{
		Node: e.key.nodeID, Name: e.node, Serial: e.key.serial, Cause: e.cause, SinceMS: uint64(e.since.UnixMilli()), Resources: e.resources,
	}
	retired := make(map[string]wire.OfferKey)
	for s, by := range e.retired {
		if e.offers[s.function] != nil && len(by) <= wire.MaxLocs {
			retired[s.function+"\x00"+setKey(by)] = wire.OfferKey{Name: s.function, Locs: by}
		}
	}
	// Retirements get the budget first. A peer that received offers without them would report retired shards as
	// missing.
	for _, k := range slices.Sorted(maps.Keys(retired)) {
		budget.spend(retired[k].Name, retired[k].Locs)
		item.Retired = append(item.Retired, retired[k])
	}
	for _, function := range slices.Sorted(maps.Keys(e.offers)) {
		for _, k := range slices.Sorted(maps.Keys(e.offers[function])) {
			locs := e.offers[function][k]
			if !budget.spend(function, locs) {
				return item
			}
			item.Offers = append(item.Offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	return item
}
