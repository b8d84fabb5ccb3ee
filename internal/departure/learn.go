package departure

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// This file reads the departures that other nodes list in their catalogs. Every node lists the departures of its own
// workers. The oldest nodes, called relays, also list copies of other departures, for nodes that start later.

// departureOf converts a departure from its wire form. followed means that this node already receives each catalog
// change of the node where the departure happened. The departure has then just happened, so the other node's clock is
// ignored. Otherwise the listed time is used, unless it is in the future.
func departureOf(item *wire.Departure, followed bool) Departure {
	d := Departure{node: strings.Clone(item.Name), cause: item.Cause, since: time.Now()}
	if !followed {
		age := time.Since(time.UnixMilli(int64(min(item.SinceMS, math.MaxInt64))))
		d.since = d.since.Add(-max(age, 0))
	}
	return d
}

// learnDeparture records a departure that another node lists in its catalog, unless this node has a better source. from
// is the ID of the listing node, and followed is as for departureOf. r.mu must be held.
//
// A departure is secondhand if it concerns a node other than the listing node, which is then a relay.
func (r *Record) learnDeparture(from string, item *wire.Departure, followed bool) {
	// An item without offers retires or removes an earlier item. This node observes the causes of such edits itself.
	isEdit := len(item.Offers) == 0
	isRestart := item.Cause == wire.WorkerRestarting || item.Serial == restartSerial // see learnRestart
	if isEdit || isRestart {
		return
	}
	k := key{strings.Clone(item.Node), item.Serial}
	secondhand := item.Node != from
	if known := r.current.entries[k]; known != nil {
		// Only the original replaces a known entry, and only a secondhand one. A relay's copy can overtake the
		// original, and the origin's earlier catalog changes may then have retired the copy's shards by mistake.
		replacesCopy := known.secondhand && !secondhand
		if !replacesCopy {
			return
		}
	}
	d := departureOf(item, followed && !secondhand)
	// If the departed node still counts as live here, gossip will report whether it has really gone.
	willObserve := r.members.Follows(item.Node, item.Serial)
	if willObserve || time.Since(d.since) >= reportTTL {
		return
	}
	e := newEntry(d, item.Offers, item.Resources)
	e.secondhand = secondhand
	for _, o := range item.Retired {
		e.retire(newRetirement(o.Name, o.Locs, nil))
	}
	r.current.add(k, e)
	r.history.add(d, item.Offers, item.Resources)
}

// learnRestart starts, updates or ends the restart of a node's workers, according to a change of that node's catalog.
// The restart ends if an edit removes it, or a whole list omits it. r.mu must be held.
func (r *Record) learnRestart(nodeID string, c Change, followed bool) {
	k := key{nodeID, restartSerial}
	i := slices.IndexFunc(c.departures, func(item wire.Departure) bool { return key{item.Node, item.Serial} == k })
	mentioned := i >= 0
	restarting := mentioned && c.departures[i].Cause == wire.WorkerRestarting
	if !restarting {
		if mentioned || c.setsDepartures {
			r.current.remove(k)
		}
		return
	}
	item := &c.departures[i]
	e := newEntry(departureOf(item, followed), item.Offers, item.Resources)
	e.sinceMS = item.SinceMS
	if known := r.current.entries[k]; known != nil && known.sinceMS >= e.sinceMS {
		// The restart is listed again, but no further worker has exited, so it keeps its time.
		e.since = known.since
	}
	r.current.add(k, e)
}
