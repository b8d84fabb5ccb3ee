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

// Pool holds all workers of a node, and keeps their functions in the node's registry.
//
// Workers that offer the same function and locs form a group, which appears in the registry as one function. Every
// change of offers goes through update, which locks the registry and the pool together, and through publish, which
// brings a group's registry entry up to date. A Pool is safe for concurrent use.
type Pool struct {
	node     *nodestate.State
	registry *registry.Registry
	retries  *route.Budgets

	// removing is write-locked from before calls can notice that a worker is leaving until the registry reflects the
	// departure. A call that finds no worker waits for this lock before it is routed again; see group.awaitRemovals.
	// It is acquired before the registry's lock.
	removing sync.RWMutex

	isolation isolation

	// mu guards the fields below. It is acquired after the registry's lock.
	mu         sync.Mutex
	groups     map[string]*group // the groups that have members, by offerID
	offerBytes int64             // the sum of the groups' sizes
	signatures signatures
	workers    map[int]*Worker // the connected workers, by Worker.number
	vacancies  []int           // the numbers of disconnected workers, highest first
	lost       []Lost          // the recently lost workers, oldest first

	// leaving holds the workers that have no offers left and are finishing their last calls. The disconnect of such a
	// worker does not count as a crash.
	leaving map[*Worker]bool
	// successions maps each supervised worker to the succession of its process.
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

// Register adds all offers of a worker's HELLO, or none if it returns an error. Earlier offers stay, except that an
// offer replaces the worker's own with the same name and locs.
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

// assignNumber gives a new worker the lowest free number. Routing keys are assigned by hashing these numbers, so a
// replacement inherits the keys of its predecessor and takes none from other workers. The caller holds p.mu.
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

// Goodbye removes the offers that a worker's GOODBYE names, or all of them if it has no list. Running calls continue.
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

// remove implements Unregister and Goodbye. The caller holds p.removing.
//
// An offer can disappear for two reasons. A worker that names offers and keeps running retires them on purpose. A
// worker that is exiting only vacates its offers: their shards still exist, and lack a provider. Removing all offers at
// once, with a nil slice, counts as exiting, because that is what every worker does when it shuts down cleanly.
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
		finishingLastCalls := len(w.groups) == 0 && w.Busy() && !linkClosed(w)
		if finishingLastCalls {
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
		if err != nil {
			continue // invalid locs match nothing
		}
		if g := p.groups[offerID(o.Function, set)]; w.groupsByName[o.Function][g] {
			matches[g] = true
		}
	}
	for name := range names {
		maps.Copy(matches, w.groupsByName[name])
	}
	return maps.Keys(matches)
}

// Disconnect withdraws the functions of w, fails its pending attempts, and returns their number. group.run may still
// retry the calls.
//
// The disconnect counts as a crash (see blame) unless it has another explanation: the worker was already leaving, the
// link was closed on purpose, or the worker rejected a message as too large. In the last case, the largest call gets an
// error that prevents its retry.
func (p *Pool) Disconnect(w *Worker, cause error) int {
	lost := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "worker disconnected during the call: %w", cause)
	p.removing.Lock()
	w.mu.Lock()
	w.disconnected = lost
	calls := w.calls
	canceled := w.canceled
	w.calls = nil
	w.canceled = nil
	w.mu.Unlock()
	p.remove(w, nil, false) // before the replies, so that no retry picks this worker
	p.removing.Unlock()
	for _, c := range canceled {
		c.end()
	}
	p.releaseNumber(w)

	tooLargeID := ""
	if closedAsTooBig(cause) {
		tooLargeID = largestCall(calls)
	}
	wasLeaving := p.takeLeaving(w)
	crashed := !wasLeaving && tooLargeID == "" && !closedNormally(cause)
	var crashErrors map[string]*rpcerr.Error
	if crashed {
		crashErrors = blame(calls, lost)
	}
	for id, c := range calls {
		switch {
		case crashed:
			c.finish(callReply{err: crashErrors[id]})
		case id == tooLargeID:
			c.finish(callReply{err: callTooLarge(c.size)})
		default:
			c.finish(callReply{err: lost})
		}
	}
	return len(calls)
}

// takeLeaving removes w from p.leaving, and reports whether w was there.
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

// closedAsTooBig reports whether the worker has closed its link because a message was too large for it.
func closedAsTooBig(cause error) bool {
	closed, ok := errors.AsType[*link.CloseError](cause)
	return ok && closed.Remote && closed.Code == link.StatusTooBig
}

// closedNormally reports whether either end has closed a link with a status that indicates no error.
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

// update runs f with the registry and the pool locked. Because f may change offers and members, update then fits the
// signatures into the catalog, and lets the calls that wait in the isolation look for a worker again.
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
// usually have the same size limit. Half of the message is left for Go functions.
func (p *Pool) capacity() int64 { return min(maxOfferBytes, p.node.Config.MaxMessageBytes/2) }

// checkOffers returns an error if an offer has the same name and locs as one of the node's Go functions, or if
// registering the offers would exceed a limit. The caller holds p.mu.
func (p *Pool) checkOffers(tx *registry.Tx, w *Worker, offers []workerOffer) *rpcerr.Error {
	perWorker := len(w.groups)
	size := p.offerBytes
	var newOffers, newLocs int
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

// checkLimit returns an error if n exceeds limit.
func checkLimit(name, what string, n, limit int64) *rpcerr.Error {
	if n <= limit {
		return nil
	}
	return rpcerr.LimitError(name, limit, rpcerr.ExecutedNo,
		"registering would result in %d %s; the %s limit is %d", n, what, name, limit)
}
