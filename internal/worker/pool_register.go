package worker

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Limits on workers' offers, which are gossiped to the whole cluster.
const (
	maxWorkerOffers = 1 << 10 // per worker
	maxGroups       = 1 << 13 // per node
	maxOfferBytes   = 8 << 20 // per node
)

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
			p.addOffer(tx, w, o)
		}
	})
	return err
}

// addOffer makes w a member of the group for o, which it creates if necessary. The caller holds p.mu.
func (p *Pool) addOffer(tx *registry.Tx, w *Worker, o workerOffer) {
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

// assignNumber gives a new worker the lowest free number. Routing keys are assigned by hashing these numbers, so a
// replacement inherits the keys of its predecessor and takes none from other workers. The caller holds p.mu.
func (p *Pool) assignNumber(w *Worker) {
	if w.number != 0 {
		return
	}
	w.number = len(p.workers) + 1
	if last := len(p.freeNumbers) - 1; last >= 0 {
		w.number = p.freeNumbers[last]
		p.freeNumbers = p.freeNumbers[:last]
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
	i, _ := slices.BinarySearchFunc(p.freeNumbers, w.number, func(a, b int) int { return cmp.Compare(b, a) })
	p.freeNumbers = slices.Insert(p.freeNumbers, i, w.number)
}

// offerBytesLimit returns the bytes that workers' offers may take. The node's catalog travels in one message, and peers
// usually have the same size limit. Half of the message is left for Go functions.
func (p *Pool) offerBytesLimit() int64 { return min(maxOfferBytes, p.node.Config.MaxMessageBytes/2) }

// checkOffers returns an error if an offer has the same name and locs as one of the node's Go functions, or if
// registering the offers would exceed a limit. The caller holds p.mu.
func (p *Pool) checkOffers(tx *registry.Tx, w *Worker, offers []workerOffer) *rpcerr.Error {
	perWorker := len(w.groups)
	size := p.offerBytes
	var newOffers, newLocs int
	for _, o := range offers {
		if err := tx.CheckLocs(o.Locs); err != nil {
			return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "function %q: %w", o.Function, err)
		}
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
		checkLimit("offer_bytes", "bytes of worker function names, locs and docs", size, p.offerBytesLimit()),
	)
}

// checkLimit returns an error if n exceeds limit.
func checkLimit(name, what string, n, limit int64) *rpcerr.Error {
	if n <= limit {
		return nil
	}
	return rpcerr.LimitError(name, limit, rpcerr.ExecutedNo,
		"registering would result in %d %s; the %s limit is %d", n, what, name, limit)
}
