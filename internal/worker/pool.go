package worker

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Limits on workers' offers, which are gossiped to the whole cluster.
const (
	maxWorkerOffers = 1 << 10 // per worker
	maxGroups       = 1 << 13 // per node
	maxOfferBytes   = 8 << 20 // per node
)

// Pool holds all workers of a node, and keeps their functions in its registry. It is safe for
// concurrent use.
type Pool struct {
	node     *nodestate.State
	registry *registry.Registry
	retries  *route.Budgets

	// removing is held from when calls can notice that a worker leaves until routing knows it. It is acquired before
	// the registry's lock.
	removing sync.RWMutex

	isolation isolation

	mu         sync.Mutex        // acquired after the registry's lock
	groups     map[string]*group // by offerID; those with members
	offerBytes int64             // the sum of their sizes
	signatures signatures
	workers    map[int]*Worker // by number
	vacancies  []int           // the numbers of disconnected workers, highest first
	lost       []Lost          // oldest first

	leaving     map[*Worker]bool        // the workers that finish their last calls, having no offers left
	successions map[*Worker]*Succession // of the supervised workers
	restarting  map[*Succession]bool    // those that expect offers back
}

// NewPool returns an empty pool. Retries on another worker are paid from the node's retry budget.
func NewPool(node *nodestate.State, r *registry.Registry, retries *route.Budgets) *Pool {
	return &Pool{
		node: node, registry: r, retries: retries,
		groups: make(map[string]*group), workers: make(map[int]*Worker),
		leaving: make(map[*Worker]bool), successions: make(map[*Worker]*Succession), restarting: make(map[*Succession]bool),
	}
}

// Register adds all offers of a worker's HELLO, or none if it returns an error.
func (p *Pool) Register(w *Worker, hello *wire.WorkerNotice) *rpcerr.Error {
	list, err := normalizeOffers(hello.Offers, w.locs)
	if err != nil {
		return err
	}
	p.declare(w, list)
	p.update(func(tx *registry.Tx) {
		if err = p.checkOffers(tx, w, list); err != nil {
			return
		}
		if hello.MaxBytes != 0 {
			w.maxCallBytes.Store(hello.MaxBytes) // before the first call can arrive
		}
		if hello.AnswersCanceled {
			w.answersCanceled.Store(true)
		}
		if hello.AdaptiveWindow {
			w.adaptiveWindow.Store(true)
		}
		p.replaceLost(list)
		p.assignNumber(w)
		delete(p.leaving, w)
		w.leftAt.Store(nil)
		for _, o := range list {
			id := offerID(o.Function, o.Locs)
			g := p.groups[id]
			if g == nil {
				g = &group{
					name: o.Function, locs: o.Locs,
					removing: &p.removing, isolation: &p.isolation, retries: p.retries, counters: &p.node.Counters, clock: p.node.Clock,
				}
				p.groups[id] = g
			}
			g.add(w, o)
			growth := max(offerSize(o)-g.size, 0)
			g.size += growth
			p.offerBytes += growth
			w.join(g, o.schemaBytes)
			p.publish(tx, g)
		}
	})
	return err
}

// assignNumber gives a new worker the lowest free number. A replacement thus inherits the keys of its
// predecessor and takes none from other workers. The caller holds p.mu.
func (p *Pool) assignNumber(w *Worker) {
	if w.number != 0 {
		return
	}
	w.number = len(p.workers) + 1
	if last := len(p.vacancies) - 1; last >= 0 {
		w.number = p.vacancies[last]
		p.vacancies = p.vacancies[:last]
	}
	p.workers[w.number] = w
}

// releaseNumber makes the number of a disconnected worker available.
func (p *Pool) releaseNumber(w *Worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.workers[w.number] != w {
		return
	}
	delete(p.workers, w.number)
	i, _ := slices.BinarySearchFunc(p.vacancies, w.number, func(a, b int) int { return cmp.Compare(b, a) })
	p.vacancies = slices.Insert(p.vacancies, i, w.number)
}

// Goodbye removes the offers that a worker's GOODBYE names.
func (p *Pool) Goodbye(w *Worker, goodbye *wire.WorkerNotice) {
	p.removing.Lock()
	defer p.removing.Unlock()
	p.remove(w, goodbye.Offers, goodbye.Exiting)
	if goodbye.Exiting || goodbye.Offers == nil {
		w.leftAt.Store(new(time.Now()))
	}
}

// Unregister withdraws offers of w. An offer without locs matches all offers of that name; a nil
// slice matches all offers. It returns the offers that no other worker has.
func (p *Pool) Unregister(w *Worker, offers []wire.WorkerOffer) (gone []wire.OfferKey) {
	p.removing.Lock()
	defer p.removing.Unlock()
	return p.remove(w, offers, false)
}

// remove implements Unregister. Only a worker that names its offers and is not exiting retires their shards:
// every worker that shuts down cleanly removes all of them at once. The caller holds p.removing.
func (p *Pool) remove(w *Worker, offers []wire.WorkerOffer, exiting bool) (gone []wire.OfferKey) {
	exits := exiting || offers == nil
	p.update(func(tx *registry.Tx) {
		if s := p.successions[w]; s != nil && exits {
			s.exit(tx, w)
		}
		for g := range p.groupsOf(w, offers) {
			w.leave(g)
			g.remove(w)
			p.publish(tx, g)
			if tx.Get(g.name, g.locs) == nil {
				gone = append(gone, wire.OfferKey{Name: g.name, Locs: g.locs})
			}
		}
		if exits {
			tx.MarkVacated(gone)
		}
		if len(w.groups) == 0 && w.Busy() && !linkClosed(w) {
			p.leaving[w] = true
		}
	})
	return gone
}

// groupsOf returns the groups of w that offers match, as in [Pool.Unregister]. The caller holds p.mu.
func (p *Pool) groupsOf(w *Worker, offers []wire.WorkerOffer) iter.Seq[*group] {
	if offers == nil {
		return maps.Keys(w.groups)
	}
	matches := make(map[*group]bool)
	names := make(map[string]bool)
	for _, o := range offers {
		if len(o.Locs) == 0 {
			names[o.Function] = true
			continue
		}
		set, err := registry.LocSet(slices.Concat(o.Locs, w.locs))
		if g := p.groups[offerID(o.Function, set)]; err == nil && w.groupsByName[o.Function][g] { // invalid locs match nothing
			matches[g] = true
		}
	}
	for name := range names {
		maps.Copy(matches, w.groupsByName[name])
	}
	return maps.Keys(matches)
}

// Disconnect withdraws the functions of w, fails its calls, and returns how many there were.
func (p *Pool) Disconnect(w *Worker, cause error) int {
	lost := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "worker disconnected during the call: %w", cause)
	p.removing.Lock()
	w.mu.Lock()
	w.disconnected = lost
	calls, canceled := w.calls, w.canceled
	w.calls, w.canceled = nil, nil
	w.mu.Unlock()
	p.remove(w, nil, false) // before the replies, so that no retry picks this worker
	p.removing.Unlock()
	for _, c := range canceled {
		c.end()
	}
	p.releaseNumber(w)
	tooLarge := ""
	if closed, ok := errors.AsType[*link.CloseError](cause); ok && closed.Remote && closed.Code == link.StatusTooBig {
		tooLarge = largestCall(calls)
	}
	var crashed map[string]*rpcerr.Error
	if left := p.takeLeaving(w); !left && tooLarge == "" && !closedNormally(cause) {
		crashed = blame(calls, lost)
	}
	for u, c := range calls {
		switch {
		case crashed != nil:
			c.finish(callReply{err: crashed[u]})
		case u == tooLarge:
			c.finish(callReply{err: callTooLarge(c.size)})
		default:
			c.finish(callReply{err: lost})
		}
	}
	return len(calls)
}

// takeLeaving reports whether a disconnected worker had given up its offers in good order, and forgets that.
func (p *Pool) takeLeaving(w *Worker) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	leaving := p.leaving[w]
	delete(p.leaving, w)
	return leaving
}

// linkClosed reports whether w has disconnected. Its offers may not be withdrawn yet.
func linkClosed(w *Worker) bool {
	select {
	case <-w.link.Done():
		return true
	default:
		return false
	}
}

// closedNormally reports whether either end has closed a link on purpose.
func closedNormally(cause error) bool {
	closed, ok := errors.AsType[*link.CloseError](cause)
	return ok && (closed.Code == link.StatusNormal || closed.Code == link.StatusGoingAway)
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

// update runs f with the registry and the pool locked.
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

// capacity returns the bytes that workers' offers may take. The node's catalog travels in one message, and peers
// usually have the same size limit. Half of it is left for Go functions.
func (p *Pool) capacity() int64 { return min(maxOfferBytes, p.node.Config.MaxMessageBytes/2) }

// checkOffers checks offers for conflicts and against the limits. The caller holds p.mu.
func (p *Pool) checkOffers(tx *registry.Tx, w *Worker, offers []workerOffer) *rpcerr.Error {
	perWorker, newOffers, newLocs, size := len(w.groups), 0, 0, p.offerBytes
	for _, o := range offers {
		if tx.Get(o.Function, o.Locs) == nil {
			newOffers++
			newLocs += len(o.Locs)
			perWorker++
			size += offerSize(o)
			continue
		}
		g := p.groups[offerID(o.Function, o.Locs)]
		if g == nil {
			return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
				"function %q %s is already registered by the node itself; use different locs", o.Function, registry.DescribeLocs(o.Locs))
		}
		if _, in := w.groups[g]; !in {
			perWorker++
		}
		size += max(0, offerSize(o)-g.size)
	}
	if err := tx.CheckCapacity(newOffers, newLocs); err != nil {
		return rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo,
			"%w", err).WithDetail(rpcerr.DetailLimit, "offers_of_node")
	}
	return cmp.Or(
		checkLimit("offers_per_link", "functions from this worker", int64(perWorker), maxWorkerOffers),
		checkLimit("offers_of_workers", "functions from all workers", int64(len(p.groups)+newOffers), maxGroups),
		checkLimit("offer_bytes", "bytes of worker function names, locs and docs", size, p.capacity()),
	)
}

// publish updates a group's offer in the registry. Calls may be using the old offer, so it is replaced,
// not modified.
func (p *Pool) publish(tx *registry.Tx, g *group) {
	defer tx.SetSlots(g.name, g.locs, g.slots())
	before := tx.Get(g.name, g.locs)
	o, empty := g.describe()
	if d := o.Declared; d != nil && g.hidesSignature {
		o.Declared = &registry.Declaration{Schemas: d.Schemas, Stream: d.Stream}
	}
	if before != nil && !empty && before.Doc == o.Doc && before.Idempotent == o.Idempotent && before.Sharded == o.Sharded &&
		reflect.DeepEqual(before.Declared, o.Declared) {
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

// checkLimit returns an error if n exceeds limit.
func checkLimit(name, what string, n, limit int64) *rpcerr.Error {
	if n <= limit {
		return nil
	}
	return rpcerr.LimitError(name, limit, rpcerr.ExecutedNo,
		"registering would result in %d %s; the %s limit is %d", n, what, name, limit)
}
