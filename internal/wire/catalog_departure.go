package wire

import (
	"slices"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A Departure lists the offers that a provider took with it, so that other nodes can report their shards as missing.
type Departure struct {
	Node, Name string // the ID and name of the provider, or of the node of its worker
	Serial     uint64 // tells apart the departures of one node
	Cause      DepartureCause
	SinceMS    uint64 // Unix time
	Resources  []string
	Offers     []OfferKey
	Retired    []OfferKey // offers, with their resources, that other providers have since registered or withdrawn
}

// DepartureCause says how a provider went away. A reader treats an unknown value like NodeLeft.
type DepartureCause uint64

// The causes of a departure.
const (
	NodeLeft DepartureCause = iota
	NodeDied
	WorkerExited
	WorkerRestarting // lists the offers that a node expects back from its supervised workers; at most one, with the serial 0

	// These occur only in [Gossip.Outages].
	OffersWithdrawn
	WorkerDisconnected
)

// MaxDepartures limits the departures in a catalog.
const MaxDepartures = 1 << 10

// editDepartures returns list with the edits applied in order, and modifies neither. An edit with offers adds or replaces the
// departure with its Node and Serial. One with only retired offers appends them to that departure, and one with neither removes it.
func editDepartures(list, edits []Departure) []Departure {
	if len(edits) == 0 {
		return list
	}
	type key struct {
		node   string
		serial uint64
	}
	var edited []Departure
	index := make(map[key]int, len(list))
	put := func(a Departure) {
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
	return slices.DeleteFunc(edited, func(a Departure) bool { return a.Node == "" })
}

// mergeDepartures returns the Departures and SetsDepartures of a delta that is equivalent to deltas.
func mergeDepartures(deltas []*Delta) (list []Departure, whole bool) {
	var edits []Departure
	for _, d := range deltas {
		if d.SetsDepartures {
			list = d.Departures
			edits = nil
			whole = true
		} else {
			edits = append(edits, d.Departures...)
		}
	}
	if !whole {
		return edits, false
	}
	return editDepartures(list, edits), true
}

// validateDepartures applies the catalog limits to departures. Their locs are counted apart from those of the offers, so
// that they cannot make a full catalog invalid.
func validateDepartures(list []Departure) *rpcerr.Error {
	var b fieldChecker
	b.atMost("absences", len(list), MaxDepartures, "entries")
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
