package worker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// poolModel is a reference model of the pool: a flat list of all offers.
type poolModel struct {
	local   map[string]bool // what the program registered, by name and locs
	entries []modelOffer
}

type modelOffer struct {
	key    string
	worker int
	offer  wire.WorkerOffer
}

func offerKey(name string, locs []string) string { return name + " " + strings.Join(locs, " ") }

// register adds a worker's offers and reports whether they were accepted.
func (p *poolModel) register(worker int, offers []wire.WorkerOffer) bool {
	for _, o := range offers {
		if p.local[offerKey(o.Function, o.Locs)] {
			return false
		}
	}
	for _, o := range offers {
		m := modelOffer{offerKey(o.Function, o.Locs), worker, o}
		i := slices.IndexFunc(p.entries, func(x modelOffer) bool { return x.key == m.key && x.worker == worker })
		if i >= 0 {
			p.entries[i] = m
		} else {
			p.entries = append(p.entries, m)
		}
	}
	return true
}

func (p *poolModel) unregister(worker int, offers []wire.WorkerOffer) {
	p.entries = slices.DeleteFunc(p.entries, func(m modelOffer) bool {
		return m.worker == worker && (offers == nil || slices.ContainsFunc(offers, func(o wire.WorkerOffer) bool {
			return o.Function == m.offer.Function && (len(o.Locs) == 0 || slices.Equal(o.Locs, m.offer.Locs))
		}))
	})
}

// offers returns the offers of the model, in the form of describedOffers.
func (p *poolModel) offers() map[string]string {
	list := make(map[string]string)
	for key := range p.local {
		list[key] = "() false \"\""
	}
	for _, m := range p.entries {
		idempotent, doc := true, ""
		for _, other := range p.entries {
			if other.key == m.key {
				idempotent = idempotent && other.offer.Idempotent
				if doc == "" {
					doc = other.offer.Doc
				}
			}
		}
		list[m.key] = fmt.Sprintf("(...any) any %t %q", idempotent, doc)
	}
	return list
}

func describedOffers(r *registry.Registry) map[string]string {
	list := make(map[string]string)
	for _, o := range r.Catalog().Functions {
		list[offerKey(o.Name, o.Locs)] = fmt.Sprintf("%s %t %q", o.Signature, o.Idempotent, o.Doc)
	}
	return list
}

// TestRegistryOfWorkers checks that the registry matches the model while workers and the program
// register and unregister functions, and that it notifies the cluster only of changes.
func TestRegistryOfWorkers(t *testing.T) {
	drawOffer := rapid.Custom(func(t *rapid.T) wire.WorkerOffer {
		return wire.WorkerOffer{
			Function:   rapid.SampledFrom([]string{"f", "g"}).Draw(t, "fun"),
			Locs:       rapid.SampledFrom([][]string{{}, {"a"}, {"a", "b"}}).Draw(t, "locs"),
			Idempotent: rapid.Bool().Draw(t, "idempotent"),
			Doc:        rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "doc"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		notified := 0
		r := new(registry.Registry)
		registry.NewLocal(r, nil, func() { notified++ })
		pool := newPool(r, maxOfferBytes)
		model := &poolModel{local: map[string]bool{}}
		workers := make([]*Worker, 3)
		for i := range workers {
			workers[i] = &Worker{groups: make(map[*group]int)}
		}
		step := func(change func()) {
			before, notifiedBefore := describedOffers(r), notified
			change()
			now := describedOffers(r)
			if diff := cmp.Diff(model.offers(), now); diff != "" {
				t.Fatalf("(-model +registry):\n%s", diff)
			}
			if changed := !cmp.Equal(before, now); changed != (notified > notifiedBefore) {
				t.Fatalf("changed %t, notified %d times", changed, notified-notifiedBefore)
			}
			for i, w := range workers {
				if n := len(slices.DeleteFunc(slices.Clone(model.entries), func(m modelOffer) bool { return m.worker != i })); n != len(w.groups) {
					t.Fatalf("worker %d is in %d groups, want %d", i, len(w.groups), n)
				}
			}
			if len(pool.groups) > 0 && len(model.entries) == 0 {
				t.Fatalf("%d groups are left", len(pool.groups))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"join": func(t *rapid.T) {
				i := rapid.IntRange(0, 2).Draw(t, "worker")
				offers := rapid.SliceOfN(drawOffer, 0, 4).Draw(t, "offers")
				step(func() {
					if err := pool.Register(workers[i], &wire.WorkerNotice{Offers: offers}); (err == nil) != model.register(i, offers) {
						t.Fatalf("got %v", err)
					}
				})
			},
			"leave": func(t *rapid.T) {
				i := rapid.IntRange(0, 2).Draw(t, "worker")
				offers := rapid.SliceOfN(drawOffer, 0, 2).Draw(t, "offers")
				if rapid.Bool().Draw(t, "everything") {
					offers = nil
				}
				step(func() {
					pool.Unregister(workers[i], offers)
					model.unregister(i, offers)
				})
			},
			"register": func(t *rapid.T) {
				o := drawOffer.Draw(t, "offer")
				key := offerKey(o.Function, o.Locs)
				step(func() {
					_, taken := model.offers()[key]
					if err := r.Register(o.Function, registry.NewFunction(func() {}, nil, registry.Options{}), o.Locs...); (err == nil) == taken {
						t.Fatalf("got %v", err)
					}
					if !taken {
						model.local[key] = true
					}
				})
			},
			"unregister": func(t *rapid.T) {
				o := drawOffer.Draw(t, "offer")
				step(func() {
					had := false
					for key := range model.local {
						if key == offerKey(o.Function, o.Locs) || len(o.Locs) == 0 && strings.HasPrefix(key, o.Function+" ") {
							had = true
							delete(model.local, key)
						}
					}
					if got := r.Unregister(o.Function, o.Locs...); got != had {
						t.Fatalf("Unregister reported %t, want %t", got, had)
					}
				})
			},
		})
	})
}

// TestPoolOfferLimit checks the limits on the number of offers per worker and per node.
func TestPoolOfferLimit(t *testing.T) {
	pool := newPool(new(registry.Registry), maxOfferBytes)
	offers := func(from, n int) []wire.WorkerOffer {
		list := make([]wire.WorkerOffer, n)
		for i := range list {
			list[i].Function = fmt.Sprint("f", from+i)
		}
		return list
	}
	for i := range maxGroups / maxWorkerOffers {
		w := &Worker{groups: make(map[*group]int)}
		if err := pool.Register(w, &wire.WorkerNotice{Offers: offers(i*maxWorkerOffers, maxWorkerOffers)}); err != nil {
			t.Fatal(err)
		}
		if err := pool.Register(w, &wire.WorkerNotice{Offers: offers(0, 1)}); (err == nil) != (i == 0) {
			t.Fatalf("one more of worker %d: %v", i, err)
		}
	}
	extraLocs := &Worker{groups: make(map[*group]int)}
	err := pool.Register(extraLocs, &wire.WorkerNotice{Offers: offers(maxGroups, 1)})
	if err == nil || err.Code != rpcerr.ResourceExhausted ||
		err.Details[rpcerr.DetailLimit] != "offers_of_workers" || err.Details[rpcerr.DetailMax] != int64(maxGroups) {
		t.Errorf("got %v", err)
	}
	if err := pool.Register(extraLocs, &wire.WorkerNotice{Offers: offers(0, maxWorkerOffers)}); err != nil {
		t.Errorf("what others offer too: %v", err)
	}
	if n := pool.registry.Count(); n != maxGroups {
		t.Errorf("%d offers", n)
	}
}

// TestPoolByteLimit checks the limit on the total size of offers, and that unregistering frees
// capacity.
func TestPoolByteLimit(t *testing.T) {
	offer := func(name string, doc int, locs ...string) []wire.WorkerOffer {
		return []wire.WorkerOffer{{Function: name, Doc: strings.Repeat("x", doc), Locs: locs}}
	}
	const capacity = 100 // bytes; an offer takes 8 besides its text, a loc 4
	pool := newPool(new(registry.Registry), capacity)
	a := &Worker{groups: make(map[*group]int)}
	b := &Worker{groups: make(map[*group]int)}
	for i, step := range []struct {
		worker   *Worker
		offers   []wire.WorkerOffer
		accepted bool
	}{
		{a, offer("f", 0, strings.Repeat("l", 88)), false}, // 101
		{a, offer("f", 92), false},                         // 101
		{a, offer("f", 41), true},                          // 50
		{a, offer("f", 31), true},                          // 50, as it was
		{b, offer("f", 41), true},                          // 50
		{b, offer("g", 0, strings.Repeat("l", 38)), false}, // 101
		{b, offer("g", 0, strings.Repeat("l", 37)), true},  // 100
		{a, offer("f", 42), false},                         // 101
		{a, append(offer("f", 41), offer("h", 0)...), false},
	} {
		err := pool.Register(step.worker, &wire.WorkerNotice{Offers: step.offers})
		if (err == nil) != step.accepted {
			t.Fatalf("step %d: got %v", i, err)
		}
		if err != nil && (err.Code != rpcerr.ResourceExhausted ||
			err.Details[rpcerr.DetailLimit] != "offer_bytes" || err.Details[rpcerr.DetailMax] != int64(capacity)) {
			t.Errorf("step %d: got %v %v", i, err, err.Details)
		}
	}
	pool.Unregister(b, nil)
	if err := pool.Register(a, &wire.WorkerNotice{Offers: append(offer("f", 41), offer("h", 41)...)}); err != nil {
		t.Errorf("when a worker has gone: %v", err)
	}
}

// newPool returns a pool whose offers may take capacity bytes.
func newPool(r *registry.Registry, capacity int64) *Pool {
	return NewPool(&nodestate.State{Config: config.Config{MaxMessageBytes: 2 * capacity}}, r, nil)
}
