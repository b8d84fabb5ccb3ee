package worker

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Goodbye removes the offers that a worker's GOODBYE names, or all of them if it has no list. Running calls continue.
func (p *Pool) Goodbye(w *Worker, goodbye *wire.WorkerNotice) {
	p.removing.Lock()
	defer p.removing.Unlock()
	p.removeOffers(w, goodbye.Offers, goodbye.Exiting)
	if goodbye.Exiting || goodbye.Offers == nil {
		w.leftAt.Store(new(time.Now()))
	}
}

// Unregister withdraws offers of w. An offer without locs matches all offers of that name; a nil
// slice matches all offers. It returns the offers that no other worker has.
func (p *Pool) Unregister(w *Worker, offers []wire.WorkerOffer) (gone []wire.OfferKey) {
	p.removing.Lock()
	defer p.removing.Unlock()
	return p.removeOffers(w, offers, false)
}

// removeOffers removes the offers of w that match, as described at [Pool.Unregister]. The caller holds p.removing.
//
// It matters why an offer goes. A worker that keeps running has withdrawn it on purpose, so its shards no longer exist.
// If the worker is exiting, the shards still exist and now lack a provider; see [registry.Tx.MarkVacated]. A nil slice
// counts as exiting, because every worker removes all its offers at once when it shuts down cleanly.
func (p *Pool) removeOffers(w *Worker, offers []wire.WorkerOffer, exiting bool) (gone []wire.OfferKey) {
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
	p.removeOffers(w, nil, false) // before the replies, so that no retry picks this worker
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
