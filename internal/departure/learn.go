package departure

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// This file records the departures that other nodes list in their catalogs. Every node lists the departures of its own
// workers. The oldest nodes, called relays, also repeat the departures of other nodes, for nodes that start later.
//
// A node is "followed" if this node has its catalog already, and so receives each change of it as it happens.

// departureOf converts a departure from its wire form. If it has just happened, it gets the current time, because the other
// node's clock may be wrong. Otherwise it gets the listed time, unless that is in the future.
func departureOf(item *wire.Departure, justHappened bool) Departure {
	d := Departure{node: strings.Clone(item.Name), cause: item.Cause, since: time.Now()}
	if !justHappened {
		age := time.Since(time.UnixMilli(int64(min(item.SinceMS, math.MaxInt64))))
		d.since = d.since.Add(-max(age, 0))
	}
	return d
}

// learnDeparture records an item of the catalog of the node with the ID senderID, unless this node has a better source for
// that departure. followed reports whether the sender is followed. r.mu must be held.
func (r *Record) learnDeparture(senderID string, item *wire.Departure, followed bool) {
	// An item without offers only edits an earlier item. This node observes the events behind such edits itself.
	isEdit := len(item.Offers) == 0
	isRestart := item.Cause == wire.WorkerRestarting || item.Serial == restartSerial // see learnRestart
	if isEdit || isRestart {
		return
	}
	k := key{strings.Clone(item.Node), item.Serial}
	relayed := item.Node != senderID
	if known := r.current.entries[k]; known != nil {
		// A known entry stays, unless it came from a relay and item is the original. A relay's item can arrive first,
		// and older catalog changes of the original node may then have retired its shards by mistake.
		replacesRelayed := known.relayed && !relayed
		if !replacesRelayed {
			return
		}
	}
	d := departureOf(item, followed && !relayed)
	stillLive := r.members.Follows(item.Node, item.Serial) // gossip will report whether that node has really gone
	expired := time.Since(d.since) >= reportTTL
	if stillLive || expired {
		return
	}
	e := newEntry(d, item.Offers, item.Resources)
	e.relayed = relayed
	for _, o := range item.Retired {
		e.retire(newRetirement(o.Name, o.Locs, nil))
	}
	r.current.add(k, e)
	r.history.add(d, item.Offers, item.Resources)
}

// learnRestart records whether a node's workers are restarting, according to a change of that node's catalog. The restart
// ends if the change removes its item, or replaces the whole list with one that lacks it. r.mu must be held.
func (r *Record) learnRestart(nodeID string, c Change, followed bool) {
	k := key{nodeID, restartSerial}
	i := slices.IndexFunc(c.departures, func(item wire.Departure) bool { return key{item.Node, item.Serial} == k })
	listed := i >= 0
	restarting := listed && c.departures[i].Cause == wire.WorkerRestarting
	if !restarting {
		if listed || c.setsDepartures {
			r.current.remove(k)
		}
		return
	}
	item := &c.departures[i]
	e := newEntry(departureOf(item, followed), item.Offers, item.Resources)
	e.sinceMS = item.SinceMS
	if known := r.current.entries[k]; known != nil && known.sinceMS >= e.sinceMS {
		// No further worker has exited, so listing the restart again must not make it look newer.
		e.since = known.since
	}
	r.current.add(k, e)
}
