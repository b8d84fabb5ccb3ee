package departure

import (
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// Record is one node's record of departed providers. It is safe for concurrent use.
//
// The cluster notifies the record of each change of membership or of a catalog. When a provider goes away, its shards
// (its functions at each loc) count as missing. They are retired, and so no longer missing, when a live provider
// registers or deliberately withdraws them.
type Record struct {
	node    *nodestate.State
	offers  *registry.Local
	routes  Routes
	members Members

	mu          sync.Mutex
	current     table                // the departures whose shards count as missing
	history     history              // the last departure of each offer, which explains errors
	tombstones  tombstones           // what the history has forgotten
	appeared    map[string]time.Time // when each resource was first used; see presence.replaces
	listed      catalogList          // the part of current that this node's catalog lists
	ownRestart  *registry.Restart    // the restart that syncRestart last copied to current; may be nil
	lastSerial  uint64               // the serial of the latest exit of a local worker; see key
	withdrawnAt time.Time            // see WithdrawnAt
}

// Routes holds the offers of the other live nodes; see [route.Table].
type Routes interface {
	EachMatch(function string, locs []string, node string, visit func(offered, resources []string) bool)
	HasResource(loc string) bool
}

// Members is what the record needs to know about the cluster. Only the methods that apply or announce a change use it.
// Their callers must hold the cluster's lock, which the cluster's implementation requires.
type Members interface {
	// Follows reports whether the given incarnation of a node is this node itself, or a member whose catalog changes
	// this node applies.
	Follows(id string, incarnation uint64) bool
	// IsRelay reports whether this node has to list the departures of others.
	IsRelay() bool
}

// A Node is another node.
type Node struct {
	ID, Name    string
	Incarnation uint64
}

// NewRecord returns an empty record.
func NewRecord(node *nodestate.State, offers *registry.Local, routes Routes, members Members) *Record {
	return &Record{
		node: node, offers: offers, routes: routes, members: members, appeared: make(map[string]time.Time),
		current: newTable(), listed: catalogList{self: node.ID, sizes: make(map[key]byteBudget)},
	}
}

// NodeGone records that a node has died or left. catalog is the node's last catalog. NodeGone calls removeRoutes after
// updating the history and under the lock, so that a call which finds no route always finds the reason.
//
// Unlike a withdrawal, leaving retires no shards. Otherwise a rolling restart would hide that a replica has died.
func (r *Record) NodeGone(n Node, cause wire.DepartureCause, catalog *wire.Catalog, removeRoutes func()) {
	d := Departure{Crashed: cause == wire.NodeDied, node: n.Name, cause: cause, since: time.Now()}
	offers := keysOf(catalog.Functions)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.add(d, offers, catalog.Resources)
	removeRoutes()
	if !d.Crashed {
		// After an orderly exit, an offer with a live replica is not missing. If the replica goes too, it gets its own
		// entry.
		offers = slices.DeleteFunc(offers, func(o wire.OfferKey) bool {
			return r.IsProvided(o.Name, slices.Concat(o.Locs, catalog.Resources))
		})
	}
	r.current.remove(key{n.ID, restartSerial})
	r.current.add(key{n.ID, n.Incarnation}, newEntry(d, offers, catalog.Resources))
}

// NodeLive records that a node is live. If the same incarnation counted as dead, it was only unreachable, and its
// departure is removed. The crash of an earlier incarnation stays until it is retired or expires.
func (r *Record) NodeLive(n Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.clearCrashed(n.ID)
	r.current.remove(key{n.ID, n.Incarnation})
}

// NodeNotDead records that a node is no longer listed as dead, because it has left after all or is forgotten. Its
// shards still count as missing, but its departure can now expire.
func (r *Record) NodeNotDead(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.clearCrashed(id)
}

// NodeChanged records a change of another node's catalog. It must precede the update of the routes, so that a call
// which misses a route finds the reason.
func (r *Record) NodeChanged(n Node, c Change) {
	exited := make(offerSet)
	for i := range c.departures {
		if a := &c.departures[i]; a.Node == n.ID && a.Cause != wire.WorkerRestarting {
			exited.add(a.Offers)
		}
	}
	followed := r.members.Follows(n.ID, n.Incarnation)
	r.mu.Lock()
	defer r.mu.Unlock()
	if followed {
		r.noteResources(c.newResources, time.Now())
	} else { // this is the node's first catalog, and its incarnation is the time of its start
		r.noteResources(c.newResources, time.UnixMilli(int64(n.Incarnation)))
	}
	r.apply(n.Name, c, exited)
	r.learnRestart(n.ID, c, followed)
	for i := range c.departures {
		r.learnDeparture(n.ID, &c.departures[i], followed)
	}
}

// LocalChanged records a change of this node's catalog. vacated are the offers whose last workers have exited.
func (r *Record) LocalChanged(c Change, vacated []wire.OfferKey) {
	exited := make(offerSet)
	exited.add(vacated)
	withdrawsShard := func(o wire.OfferKey) bool { return len(o.Locs)+len(c.oldResources) > 0 && !exited.has(o.Name, o.Locs) }
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteResources(c.newResources, time.Now())
	r.apply(r.node.Name(), c, exited)
	r.history.restore(c.added, c.newResources)
	if slices.ContainsFunc(c.removed, withdrawsShard) {
		r.withdrawnAt = time.Now()
	}
	// The exit is recorded even if another node has a replica, whose worker may be exiting at the same time.
	if e := r.exitOf(vacated); len(e.offers) > 0 {
		r.lastSerial = max(r.lastSerial, uint64(time.Now().UnixMicro())) + 1 // above any incarnation
		r.current.add(key{r.node.ID, r.lastSerial}, e)
	}
}

// apply records a catalog change of the named node. Removed offers enter the history, and both removed and added offers
// retire the shards of earlier departures. exited holds the offers that were removed because their worker exited,
// rather than deliberately; see table.retire. r.mu must be held.
func (r *Record) apply(node string, c Change, exited offerSet) {
	r.history.add(Departure{node: node, cause: wire.OffersWithdrawn, since: time.Now()}, c.removed, c.oldResources)
	for _, o := range c.removed {
		r.current.retire(o.Name, o.Locs, c.oldResources, exited)
	}
	for i := range c.added {
		r.current.retire(c.added[i].Name, c.added[i].Locs, c.newResources, nil)
	}
}

// exitOf returns the entry for offers whose last workers on this node have just exited.
func (r *Record) exitOf(vacated []wire.OfferKey) *entry {
	return newEntry(Departure{node: r.node.Name(), cause: wire.WorkerExited, since: time.Now()}, vacated, r.offers.Resources())
}

// WorkerDisconnected records that this node has withdrawn offers because their last worker's connection broke. This
// enters only the history, so it makes no shard count as missing.
func (r *Record) WorkerDisconnected(offers []wire.OfferKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.add(Departure{node: r.node.Name(), cause: wire.WorkerDisconnected, since: time.Now()}, offers, r.offers.Resources())
}

// WithdrawnAt returns when this node last announced the deliberate withdrawal of a shard. A node lets that announcement
// spread before it leaves, or its peers would report the shard as missing.
func (r *Record) WithdrawnAt() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.withdrawnAt
}

// syncRestart copies the restart of this node's workers from the registry to the table. The registry records a restart
// before it removes the workers' offers, so a call that misses an offer finds the restart. r.mu must be held.
func (r *Record) syncRestart() {
	restart := r.offers.Registry.Restart()
	resources := r.offers.Resources()
	k := key{r.node.ID, restartSerial}
	if restart == r.ownRestart {
		upToDate := restart == nil || slices.Equal(resources, r.current.entries[k].resources)
		if upToDate {
			return
		}
	}
	r.ownRestart = restart
	if restart == nil {
		r.current.remove(k)
		return
	}
	var offers []wire.OfferKey
	for function, sets := range restart.Offers {
		for _, locs := range sets {
			offers = append(offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	d := Departure{node: r.node.Name(), cause: wire.WorkerRestarting, since: restart.Since}
	r.current.add(k, newEntry(d, offers, resources))
}
