package departure

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// maxAbsenceBytes limits the absences in the catalog, which must fit in one message. Those beyond it are known only to
// the nodes that saw them happen.
const maxAbsenceBytes = 256 << 10

// departureOf returns the departure that a describes. If this node follows the catalog of the one on which that happened,
// it has just happened, whatever the other's clock says.
func departureOf(a *wire.Absence, followed bool) Departure {
	d := Departure{node: strings.Clone(a.Name), cause: a.Cause, since: time.Now()}
	if !followed {
		age := time.Since(time.UnixMilli(int64(min(a.SinceMS, math.MaxInt64))))
		d.since = d.since.Add(-max(age, 0))
	}
	return d
}

// learnAbsence adds an absence in the catalog of the node with the ID from, if it is new. r.mu must be held.
func (r *Record) learnAbsence(from string, a *wire.Absence, followed bool) {
	isEdit := len(a.Offers) == 0 // this node has seen its cause
	if isEdit || a.Cause == wire.WorkerRestarting || a.Serial == restartSerial {
		return
	}
	k := key{strings.Clone(a.Node), a.Serial}
	hearsay := a.Node != from
	// A relay's copy can overtake the original, and the changes before that may have retired it by mistake.
	if known := r.current.entries[k]; known != nil && (hearsay || !known.hearsay) {
		return
	}
	d := departureOf(a, followed && !hearsay)
	willWitness := r.members.Follows(a.Node, a.Serial)
	if willWitness || time.Since(d.since) >= reportTTL {
		return
	}
	e := newEntry(d, a.Offers, a.Resources)
	e.hearsay = hearsay
	for _, o := range a.Retired {
		e.retire(newRetirement(o.Name, o.Locs, nil))
	}
	r.current.add(k, e)
	r.history.add(d, a.Offers, a.Resources)
}

// learnRestart applies what a change says about the restart of its node's workers. r.mu must be held.
func (r *Record) learnRestart(nodeID string, c Change, followed bool) {
	k := key{nodeID, restartSerial}
	i := slices.IndexFunc(c.absences, func(a wire.Absence) bool { return key{a.Node, a.Serial} == k })
	if i < 0 || c.absences[i].Cause != wire.WorkerRestarting {
		if i >= 0 || c.setsAbsences {
			r.current.remove(k)
		}
		return
	}
	a := &c.absences[i]
	e := newEntry(departureOf(a, followed), a.Offers, a.Resources)
	e.sinceMS = a.SinceMS
	if known := r.current.entries[k]; known != nil && known.sinceMS >= e.sinceMS { // no worker has exited since
		e.since = known.since
	}
	r.current.add(k, e)
}

// NeedsAnnouncement reports whether the absences in this node's catalog may be out of date.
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

// TakeAbsences returns the change of the absences in this node's catalog, as in [wire.Delta].
func (r *Record) TakeAbsences() (list []wire.Absence, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.expire()
	r.syncRestart()
	if !r.relayRoleChanged() {
		if edits, ok := r.listed.edit(&r.current, r.absenceLimit()); ok {
			return edits, false
		}
	}
	before := len(r.listed.sizes)
	list = r.listed.rebuild(&r.current, r.absenceLimit(), r.members.IsRelay())
	return list, before+len(list) > 0
}

// Absences returns the absences for a whole catalog of this node.
func (r *Record) Absences() []wire.Absence {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listed.rebuild(&r.current, r.absenceLimit(), r.members.IsRelay())
}

// absenceLimit returns the size limit of a rebuilt list. Edits may add a quarter.
func (r *Record) absenceLimit() byteBudget {
	return byteBudget(min(maxAbsenceBytes, r.node.Config.MaxMessageBytes/8))
}

// absenceList tracks which entries this node's catalog lists. The list is kept up to date with edits. It is rebuilt, from
// the newest entries, only once they have used up a margin, so the cost of that is proportional to them.
type absenceList struct {
	self      string             // this node's ID
	relaying  bool               // it lists the departures of other nodes too
	sizes     map[key]byteBudget // of the listed entries
	size      byteBudget
	truncated bool // the last rebuild left something out
}

// includes reports whether an entry belongs in the list.
func (l *absenceList) includes(k key) bool {
	return k.nodeID == l.self || l.relaying && k.serial != restartSerial
}

// rebuild takes the changes of t and returns a new list. This node's restart comes first, and then its other entries.
func (l *absenceList) rebuild(t *table, budget byteBudget, relaying bool) (list []wire.Absence) {
	const maxCount = wire.MaxAbsences * 7 / 8
	l.relaying = relaying
	l.size = 0
	clear(l.sizes)
	t.changes = make(map[key]entryChange)
	var own, others []*entry
	for _, e := range t.newestFirst() {
		switch {
		case !l.includes(e.key):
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
		if a := e.absence(&budget); len(a.Offers) > 0 && len(list) < maxCount {
			list = append(list, a)
			l.grow(e.key, before-max(budget, 0))
		}
	}
	l.truncated = budget < 0 || len(list) == maxCount
	return list
}

// edit takes the changes of t and returns their edits. It reports false if the list has to be rebuilt instead.
func (l *absenceList) edit(t *table, rebuiltLimit byteBudget) (edits []wire.Absence, ok bool) {
	limit, before := rebuiltLimit+rebuiltLimit/4, l.size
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
		edit := wire.Absence{Node: k.nodeID, Serial: k.serial}
		budget := limit
		switch e := t.entries[k]; {
		case change.replaced && e != nil && len(e.offers) > 0:
			edit = e.absence(&budget)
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
			l.grow(k, limit-budget)
		}
		edits = append(edits, edit)
	}
	overflows := l.size > limit || max(len(l.sizes), len(edits)) >= wire.MaxAbsences
	hasRoom := l.truncated && l.size < before && l.size < rebuiltLimit/2 && len(l.sizes) < wire.MaxAbsences/2
	return edits, !overflows && !hasRoom
}

func (l *absenceList) grow(k key, n byteBudget) {
	l.sizes[k] += n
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

// absence returns e in wire form, with as many offers as the budget allows.
func (e *entry) absence(budget *byteBudget) (a wire.Absence) {
	if len(e.offers) == 0 || !budget.spend(e.key.nodeID+e.node, e.resources) {
		return a
	}
	a = wire.Absence{
		Node: e.key.nodeID, Name: e.node, Serial: e.key.serial, Cause: e.cause, SinceMS: uint64(e.since.UnixMilli()), Resources: e.resources,
	}
	retired := make(map[string]wire.OfferKey)
	for s, by := range e.retired {
		if e.offers[s.function] != nil && len(by) <= wire.MaxLocs {
			retired[s.function+"\x00"+setKey(by)] = wire.OfferKey{Name: s.function, Locs: by}
		}
	}
	for _, k := range slices.Sorted(maps.Keys(retired)) { // first, or a reader would report retired shards
		budget.spend(retired[k].Name, retired[k].Locs)
		a.Retired = append(a.Retired, retired[k])
	}
	for _, function := range slices.Sorted(maps.Keys(e.offers)) {
		for _, k := range slices.Sorted(maps.Keys(e.offers[function])) {
			locs := e.offers[function][k]
			if !budget.spend(function, locs) {
				return a
			}
			a.Offers = append(a.Offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	return a
}
