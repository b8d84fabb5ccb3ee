package cluster

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// maxAbsenceBytes limits the absences in the catalog, which must fit in one message. Those beyond it are known only to
// the nodes that saw them happen.
const maxAbsenceBytes = 256 << 10

// absenceList tracks which losses this node's catalog lists. The list is kept up to date with edits. It is rebuilt, from
// the newest losses, only once they have used up a margin, so the cost of that is proportional to them. It is guarded by
// Cluster.mu.
type absenceList struct {
	self  string     // this node's ID
	limit byteBudget // of a rebuilt list; edits may add a quarter

	relaying  bool                   // it lists the losses of other nodes too
	sizes     map[lossKey]byteBudget // of the listed losses
	size      byteBudget
	truncated bool // the last rebuild left something out
}

func newAbsenceList(self string, maxMessageBytes int64) absenceList {
	return absenceList{self: self, limit: byteBudget(min(maxAbsenceBytes, maxMessageBytes/8)), sizes: make(map[lossKey]byteBudget)}
}

// rebuild returns a new list, with this node's own losses first.
func (l *absenceList) rebuild(t *losses, relaying bool) (list []wire.Absence) {
	const maxCount = wire.MaxAbsences * 7 / 8
	var own, others []*lostCatalog
	for _, lost := range t.newestFirst() {
		if lost.key.nodeID == l.self {
			own = append(own, lost)
		} else if relaying {
			others = append(others, lost)
		}
	}
	l.relaying = relaying
	l.size = 0
	clear(l.sizes)
	budget := l.limit
	for _, lost := range slices.Concat(own, others) {
		before := budget
		if a := lost.absence(&budget); len(a.Offers) > 0 && len(list) < maxCount {
			list = append(list, a)
			l.grow(lost.key, before-max(budget, 0))
		}
	}
	l.truncated = budget < 0 || len(list) == maxCount
	return list
}

// edit returns the edits for the changes of t. It reports false if the list has to be rebuilt instead.
func (l *absenceList) edit(t *losses, changes map[lossKey]lossChange) (edits []wire.Absence, ok bool) {
	limit, before := l.limit+l.limit/4, l.size
	for key, change := range changes {
		if key.nodeID != l.self && !l.relaying {
			continue
		}
		_, listed := l.sizes[key]
		if change.replaced {
			l.size -= l.sizes[key]
			delete(l.sizes, key)
		}
		edit := wire.Absence{Node: key.nodeID, Serial: key.serial}
		budget := limit
		switch lost := t.catalogs[key]; {
		case change.replaced && lost != nil && len(lost.offers) > 0:
			edit = lost.absence(&budget)
		case !listed:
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
			l.grow(key, limit-budget)
		}
		edits = append(edits, edit)
	}
	overflows := l.size > limit || max(len(l.sizes), len(edits)) >= wire.MaxAbsences // a restart takes one more
	hasRoom := l.truncated && l.size < before && l.size < l.limit/2 && len(l.sizes) < wire.MaxAbsences/2
	return edits, !overflows && !hasRoom
}

func (l *absenceList) grow(key lossKey, n byteBudget) {
	l.sizes[key] += n
	l.size += n
}

// A byteBudget is what remains of a size limit.
type byteBudget int64

// spend subtracts an upper bound of the encoded size of a name with locs, and reports whether they fit.
func (b *byteBudget) spend(name string, locs []string) bool {
	const overhead = 8 // a length and the table indexes
	*b -= byteBudget(overhead + len(name))
	for _, loc := range locs {
		*b -= byteBudget(overhead + len(loc))
	}
	return *b >= 0
}

// absence returns l in wire form, with as many offers as the budget allows.
func (l *lostCatalog) absence(budget *byteBudget) (a wire.Absence) {
	if len(l.offers) == 0 || !budget.spend(l.key.nodeID+l.node, l.resources) {
		return a
	}
	a = wire.Absence{
		Node: l.key.nodeID, Name: l.node, Serial: l.key.serial, Cause: l.cause, SinceMS: uint64(l.since.UnixMilli()), Resources: l.resources,
	}
	retired := make(map[string]wire.OfferKey)
	for s, by := range l.retired {
		if l.offers[s.function] != nil && len(by) <= wire.MaxLocs {
			retired[s.function+"\x00"+setKey(by)] = wire.OfferKey{Name: s.function, Locs: by}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(retired)) { // first, or a reader would report retired shards
		budget.spend(retired[key].Name, retired[key].Locs)
		a.Retired = append(a.Retired, retired[key])
	}
	for _, function := range slices.Sorted(maps.Keys(l.offers)) {
		for _, key := range slices.Sorted(maps.Keys(l.offers[function])) {
			locs := l.offers[function][key]
			if !budget.spend(function, locs) {
				return a
			}
			a.Offers = append(a.Offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	return a
}
