package worker

import (
	"reflect"
	"sync"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
)

// Pool holds all workers of a node, and keeps their functions in the node's registry.
//
// Workers that offer the same function and locs form a group, which appears in the registry as one function. Every
// change of offers goes through update, which locks the registry and the pool together, and through publish, which
// brings a group's registry entry up to date. A Pool is safe for concurrent use.
type Pool struct {
	node     *nodestate.State
	registry *registry.Registry
	retries  *route.Budgets

	// removing is write-locked for the whole removal of a worker's offers. A call that finds no worker waits for this
	// lock, so that it is not routed again by a registry that still lists them; see group.awaitRemovals. It is acquired
	// before the registry's lock.
	removing sync.RWMutex

	isolation isolation // schedules the retries of calls that may have crashed a worker

	// mu guards the fields below. It is acquired after the registry's lock.
	mu          sync.Mutex
	groups      map[string]*group // the groups that have members, by offerID
	offerBytes  int64             // the sum of the groups' sizes
	signatures  signatures
	workers     map[int]*Worker // the connected workers, by Worker.number
	freeNumbers []int           // the numbers of disconnected workers, highest first
	lost        []Lost          // the recently lost workers, oldest first

	// leaving holds the workers that have no offers left and are finishing their last calls. The disconnect of such a
	// worker does not count as a crash.
	leaving map[*Worker]bool
	// successions maps each supervised worker to the [Succession] that follows its process through restarts.
	successions map[*Worker]*Succession
	// restarting holds the successions that expect a restarted process to register offers again.
	restarting map[*Succession]bool
}

// NewPool returns an empty pool. Retries on another worker are paid from the node's retry budget.
func NewPool(node *nodestate.State, r *registry.Registry, retries *route.Budgets) *Pool {
	return &Pool{
		node: node, registry: r, retries: retries,
		groups: make(map[string]*group), workers: make(map[int]*Worker),
		leaving: make(map[*Worker]bool), successions: make(map[*Worker]*Succession), restarting: make(map[*Succession]bool),
	}
}

// Count returns the number of workers with at least one offer.
func (p *Pool) Count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for _, w := range p.workers {
		if len(w.groups) > 0 {
			n++
		}
	}
	return n
}

// update runs f with the registry and the pool locked. f may change offers and members, so update then does two things. It
// hides the signatures that no longer fit the catalog, and lets the retries that wait in p.isolation look for a worker again.
func (p *Pool) update(f func(*registry.Tx)) {
	var hidden []string
	p.registry.Update(func(tx *registry.Tx) {
		p.mu.Lock()
		defer p.mu.Unlock()
		f(tx)
		hidden = p.fitSignatures(tx)
	})
	p.isolation.dispatch()
	if len(hidden) > 0 {
		p.node.Log.Warn("omitting signatures of workers' functions to stay within the offer_bytes limit", "functions", hidden[:min(len(hidden), 10)])
	}
}

// publish updates a group's function in the registry, or removes both if the group has no members. Calls may be using
// the old function, so it is replaced, not modified. The caller holds p.mu.
func (p *Pool) publish(tx *registry.Tx, g *group) {
	defer tx.SetSlots(g.name, g.locs, g.slots())
	before := tx.Get(g.name, g.locs)
	o, empty := g.describe()
	if d := o.Declared; d != nil && g.hidesSignature {
		o.Declared = &registry.Declaration{Schemas: d.Schemas, Stream: d.Stream}
	}
	if before != nil && !empty && hasOptions(before, &o) {
		return
	}
	var fn *registry.Function
	if empty {
		delete(p.groups, offerID(g.name, g.locs))
		p.offerBytes -= g.size
	} else {
		fn = g.function(o)
	}
	p.signatures.replace(g, before, fn)
	tx.Set(g.name, g.locs, fn)
}

// hasOptions reports whether fn already has all the options that workers can set.
func hasOptions(fn *registry.Function, o *registry.Options) bool {
	return fn.Doc == o.Doc &&
		fn.Idempotent == o.Idempotent &&
		fn.Sharded == o.Sharded &&
		reflect.DeepEqual(fn.Declared, o.Declared)
}
