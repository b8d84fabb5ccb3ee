package loadtest_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// The reference balancer of one coordinator sends a call to the provider with the fewest calls of that function in flight.
// It avoids a provider that has clearly more bad calls than any other, in one function or in all, and probes it by the
// clock. It never repeats a call that may have run, and leaves keys to mpreg.
type balancer struct {
	health   map[string][]health // by function, or "" for all, and by provider
	recent   []time.Duration     // of the latest successes
	lastGood time.Duration
}

type health struct {
	inFlight, overdue int
	bad               float64 // the recent share of calls that failed, or took four times the median
	probeAt           time.Duration
}

func (w *world) choose(b *balancer, function string, tried []int) (node int, levels []*health, patience time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if b.health == nil {
		b.health = map[string][]health{"": make([]health, w.Providers)}
	}
	if b.health[function] == nil {
		b.health[function] = make([]health, w.Providers)
	}
	cost := func(i int) int {
		sum := b.health[function][i].inFlight + when(i >= w.Zone, 2*w.Cores) + when(slices.Contains(tried, i), 1<<20)
		for _, all := range [][]health{b.health[""], b.health[function]} {
			second := slices.SortedFunc(slices.Values(all), func(a, b health) int { return cmp.Compare(b.bad, a.bad) })[1]
			sum += when(all[i].bad > second.bad+0.25 && (all[i].overdue > 0 || w.now() < all[i].probeAt), 1<<10)
		}
		return sum
	}
	node = slices.MinFunc(rand.Perm(w.Providers), func(i, j int) int { return cost(i) - cost(j) })
	levels = []*health{&b.health[""][node], &b.health[function][node]}
	for _, h := range levels {
		h.inFlight, h.probeAt = h.inFlight+1, max(h.probeAt, w.now()+time.Second)
	}
	return node, levels, 4 * append(slices.Sorted(slices.Values(b.recent)), forever)[len(b.recent)/2]
}

func (w *world) balance(ctx context.Context, e *entry, c *mpreg.Client, j job) (result, error) {
	for tried := []int{}; ; {
		node, levels, patience := w.choose(&e.balancer, j.Function, tried)
		record := func(inFlight, overdue int, counts, bad bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			counts = counts && j.Key == ""
			for _, h := range levels {
				h.inFlight, h.overdue = h.inFlight+inFlight, h.overdue+overdue
				h.bad += when(counts, (when(bad, 1.0)-h.bad)/8)
				h.probeAt = max(h.probeAt, when(counts && bad, w.now()+12*time.Second))
			}
		}
		start, timer := w.now(), time.AfterFunc(patience, func() { record(0, 1, true, true) })
		r, err := w.send(ctx, c.With(mpreg.OnNode(when(j.Key == "", w.cluster.Node(node).Name()))), j)
		failure, _ := errors.AsType[*mpreg.Error](err)
		callersOwn := failure != nil && (failure.Code == mpreg.PermissionDenied || failure.Code == mpreg.Canceled)
		prompt := timer.Stop()
		record(-1, when(!prompt, -1), prompt && !callersOwn, err != nil)
		w.mu.Lock()
		if err == nil {
			e.recent, e.lastGood = append(e.recent[max(len(e.recent)-32, 0):], w.now()-start), w.now()
		} else if w.Remote && w.now() > e.lastGood+5*time.Second { // nothing works through this node
			e.victim, e.balancer = w.cluster.Node(1).Client(quiet), balancer{lastGood: w.now()}
		}
		w.mu.Unlock()
		if tried = append(tried, node); failure == nil || callersOwn || failure.Executed != mpreg.ExecutedNo || len(tried) == w.Providers {
			return r, err
		}
	}
}
