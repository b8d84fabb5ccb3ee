package wire

import (
	"encoding/binary"
	"slices"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An Absence lists the offers that a provider took with it, so that other nodes can report their shards as missing.
type Absence struct {
	Node, Name string // the ID and name of the provider, or of the node of its worker
	Serial     uint64 // tells apart the absences of one node
	Cause      AbsenceCause
	SinceMS    uint64 // Unix time
	Resources  []string
	Offers     []OfferKey
	Retired    []OfferKey // offers, with their resources, that other providers have since registered or withdrawn
}

// AbsenceCause says how a provider went away. A reader treats an unknown value like NodeLeft.
type AbsenceCause uint64

// The causes of an absence.
const (
	NodeLeft AbsenceCause = iota
	NodeDied
	WorkerExited
	WorkerRestarting // lists the offers that a node expects back from its supervised workers; at most one, with the serial 0

	// These occur only in [Gossip.Outages].
	OffersWithdrawn
	WorkerDisconnected
)

// MaxAbsences limits the absences in a catalog.
const MaxAbsences = 1 << 10

// The TLVs of a catalog or delta that hold absences. They are odd, so older nodes skip them.
const (
	tagAbsences     = 5
	tagAbsenceEdits = 7 // only in a delta
)

// editAbsences returns list with the edits applied in order, and modifies neither. An edit with offers adds or replaces the
// absence with its Node and Serial. One with only retired offers appends them to that absence, and one with neither removes it.
func editAbsences(list, edits []Absence) []Absence {
	if len(edits) == 0 {
		return list
	}
	type key struct {
		node   string
		serial uint64
	}
	var edited []Absence
	index := make(map[key]int, len(list))
	put := func(a Absence) {
		a.Retired = slices.Clip(a.Retired)
		index[key{a.Node, a.Serial}] = len(edited)
		edited = append(edited, a)
	}
	for _, a := range list {
		put(a)
	}
	for _, edit := range edits {
		k := key{edit.Node, edit.Serial}
		i, listed := index[k]
		if listed && len(edit.Offers) == 0 && len(edit.Retired) > 0 {
			edited[i].Retired = append(edited[i].Retired, edit.Retired...)
			continue
		}
		if listed {
			edited[i].Node = "" // deleted below
			delete(index, k)
		}
		if len(edit.Offers) > 0 {
			put(edit)
		}
	}
	return slices.DeleteFunc(edited, func(a Absence) bool { return a.Node == "" })
}

// mergeAbsences returns the Absences and SetsAbsences of a delta that is equivalent to deltas.
func mergeAbsences(deltas []*Delta) (list []Absence, whole bool) {
	var edits []Absence
	for _, d := range deltas {
		if d.SetsAbsences {
			list, edits, whole = d.Absences, nil, true
		} else {
			edits = append(edits, d.Absences...)
		}
	}
	if !whole {
		return edits, false
	}
	return editAbsences(list, edits), true
}

// validateAbsences applies the catalog limits to absences. Their locs are counted apart from those of the offers, so
// that they cannot make a full catalog invalid.
func validateAbsences(list []Absence) *rpcerr.Error {
	var b fieldChecker
	b.atMost("absences", len(list), MaxAbsences, "entries")
	for i := 0; i < len(list) && b.err == nil; i++ {
		a := &list[i]
		b.name("absences.node", a.Node)
		b.chars("absences.name", a.Name, MaxName)
		b.names("absences.resources", a.Resources, MaxLocs)
		b.keys("absences.offers", a.Offers)
		b.keys("absences.retired", a.Retired)
	}
	return b.err
}

// absences writes a TLV for list, which uses the same tables as the body.
func (t *tableWriter) absences(tag byte, list []Absence) {
	start := len(t.body)
	t.uvarint(len(list))
	for i := range list {
		a := &list[i]
		t.str(a.Node)
		t.str(a.Name)
		t.body = binary.AppendUvarint(t.body, a.Serial)
		t.body = binary.AppendUvarint(t.body, uint64(a.Cause))
		t.body = binary.AppendUvarint(t.body, a.SinceMS)
		t.set(a.Resources)
		t.keys(a.Offers)
		t.keys(a.Retired)
	}
	t.moveToTLV(tag, start)
}

func (d *tableReader) absences() (list []Absence) {
	const field, minSize = "absences", 8
	for n := d.count(field, minSize); n > 0 && d.err == nil; n-- {
		list = append(list, Absence{
			Node: d.str(field), Name: d.str(field),
			Serial: d.uvarint(field), Cause: AbsenceCause(d.uvarint(field)), SinceMS: d.uvarint(field),
			Resources: d.set(field), Offers: d.keys(field), Retired: d.keys(field),
		})
	}
	return list
}
