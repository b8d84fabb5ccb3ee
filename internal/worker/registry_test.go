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

// payroll is the model of a registry that workers join and leave. It is one flat list of
// all offers.
type payroll struct {
	own   map[string]bool // what the program registered, by name and locs
	hands []handed
}

type handed struct {
	key    string
	worker int
	offer  wire.WorkerOffer
}

func offerKey(name string, locs []string) string { return name + " " + strings.Join(locs, " ") }

// join reports whether what a worker offers is taken, and takes it.
func (p *payroll) join(worker int, offers []wire.WorkerOffer) bool {
	for _, o := range offers {
		if p.own[offerKey(o.Function, o.Locs)] {
			return false
		}
	}
	for _, o := range offers {
		h := handed{offerKey(o.Function, o.Locs), worker, o}
		i := slices.IndexFunc(p.hands, func(x handed) bool { return x.key == h.key && x.worker == worker })
		if i >= 0 {
			p.hands[i] = h
		} else {
			p.hands = append(p.hands, h)
		}
	}
	return true
}

func (p *payroll) part(worker int, offers []wire.WorkerOffer) {
	p.hands = slices.DeleteFunc(p.hands, func(h handed) bool {
		return h.worker == worker && (offers == nil || slices.ContainsFunc(offers, func(o wire.WorkerOffer) bool {
			return o.Function == h.offer.Function && (len(o.Locs) == 0 || slices.Equal(o.Locs, h.offer.Locs))
		}))
	})
}

// offers returns the offers of the model, in the form of describedOffers.
func (p *payroll) offers() map[string]string {
	list := make(map[string]string)
	for key := range p.own {
		list[key] = "() false \"\""
	}
	for _, h := range p.hands {
		idempotent, doc := true, ""
		for _, other := range p.hands {
			if other.key == h.key {
				idempotent = idempotent && other.offer.Idempotent
				if doc == "" {
					doc = other.offer.Doc
				}
			}
		}
		list[h.key] = fmt.Sprintf("(...any) any %t %q", idempotent, doc)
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

// TestRegistryOfWorkers: workers join, change their offers and leave, and the program
// registers and withdraws functions of its own. The registry has the same offers as the
// model after each step, and tells the cluster only of changes.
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
		told := 0
		r := new(registry.Registry)
		registry.NewLocal(r, nil, func() { told++ })
		all := newPool(r, maxOfferBytes)
		model := &payroll{own: map[string]bool{}}
		workers := make([]*Worker, 3)
		for i := range workers {
			workers[i] = &Worker{groups: make(map[*group]struct{})}
		}
		step := func(change func()) {
			before, toldBefore := describedOffers(r), told
			change()
			now := describedOffers(r)
			if diff := cmp.Diff(model.offers(), now); diff != "" {
				t.Fatalf("(-model +registry):\n%s", diff)
			}
			if changed := !cmp.Equal(before, now); changed != (told > toldBefore) {
				t.Fatalf("changed %t, told %d times", changed, told-toldBefore)
			}
			for i, w := range workers {
				if n := len(slices.DeleteFunc(slices.Clone(model.hands), func(h handed) bool { return h.worker != i })); n != len(w.groups) {
					t.Fatalf("worker %d is in %d groups, want %d", i, len(w.groups), n)
				}
			}
			if len(all.groups) > 0 && len(model.hands) == 0 {
				t.Fatalf("%d groups are left", len(all.groups))
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"join": func(t *rapid.T) {
				i := rapid.IntRange(0, 2).Draw(t, "worker")
				offers := rapid.SliceOfN(drawOffer, 0, 4).Draw(t, "offers")
				step(func() {
					if err := all.Register(workers[i], offers, 0); (err == nil) != model.join(i, offers) {
						t.Fatalf("got %v", err)
					}
				})
			},
			"part": func(t *rapid.T) {
				i := rapid.IntRange(0, 2).Draw(t, "worker")
				offers := rapid.SliceOfN(drawOffer, 0, 2).Draw(t, "offers")
				if rapid.Bool().Draw(t, "everything") {
					offers = nil
				}
				step(func() {
					all.Unregister(workers[i], offers)
					model.part(i, offers)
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
						model.own[key] = true
					}
				})
			},
			"unregister": func(t *rapid.T) {
				o := drawOffer.Draw(t, "offer")
				step(func() {
					had := false
					for key := range model.own {
						if key == offerKey(o.Function, o.Locs) || len(o.Locs) == 0 && strings.HasPrefix(key, o.Function+" ") {
							had = true
							delete(model.own, key)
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

// TestCrewsBound: the offers of all workers together have a bound.
func TestCrewsBound(t *testing.T) {
	all := newPool(new(registry.Registry), maxOfferBytes)
	offers := func(from, n int) []wire.WorkerOffer {
		list := make([]wire.WorkerOffer, n)
		for i := range list {
			list[i].Function = fmt.Sprint("f", from+i)
		}
		return list
	}
	for i := range maxWorkerGroups / maxWorkerOffers {
		w := &Worker{groups: make(map[*group]struct{})}
		if err := all.Register(w, offers(i*maxWorkerOffers, maxWorkerOffers), 0); err != nil {
			t.Fatal(err)
		}
		if err := all.Register(w, offers(0, 1), 0); (err == nil) != (i == 0) {
			t.Fatalf("one more of worker %d: %v", i, err)
		}
	}
	more := &Worker{groups: make(map[*group]struct{})}
	err := all.Register(more, offers(maxWorkerGroups, 1), 0)
	if err == nil || err.Code != rpcerr.ResourceExhausted || err.Details[wire.DetailLimit] != "offers_of_workers" || err.Details[wire.DetailMax] != int64(maxWorkerGroups) {
		t.Errorf("got %v", err)
	}
	if err := all.Register(more, offers(0, maxWorkerOffers), 0); err != nil {
		t.Errorf("what others offer too: %v", err)
	}
	if n := all.registry.Count(); n != maxWorkerGroups {
		t.Errorf("%d offers", n)
	}
}

// TestCrewsRoom: the bytes of names, locs and docs of all workers' offers have a bound. A
// worker that leaves makes room for others.
func TestCrewsRoom(t *testing.T) {
	offer := func(name string, doc int, locs ...string) []wire.WorkerOffer {
		return []wire.WorkerOffer{{Function: name, Doc: strings.Repeat("x", doc), Locs: locs}}
	}
	const room = 100 // bytes; an offer takes 8 besides its text, a loc 4
	all := newPool(new(registry.Registry), room)
	a := &Worker{groups: make(map[*group]struct{})}
	b := &Worker{groups: make(map[*group]struct{})}
	for i, step := range []struct {
		worker *Worker
		offers []wire.WorkerOffer
		taken  bool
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
		err := all.Register(step.worker, step.offers, 0)
		if (err == nil) != step.taken {
			t.Fatalf("step %d: got %v", i, err)
		}
		if err != nil && (err.Code != rpcerr.ResourceExhausted || err.Details[wire.DetailLimit] != "offer_bytes" || err.Details[wire.DetailMax] != int64(room)) {
			t.Errorf("step %d: got %v %v", i, err, err.Details)
		}
	}
	all.Unregister(b, nil)
	if err := all.Register(a, append(offer("f", 41), offer("h", 41)...), 0); err != nil {
		t.Errorf("when a worker has gone: %v", err)
	}
}

// newPool returns a pool whose offers may take capacity bytes.
func newPool(r *registry.Registry, capacity int64) *Pool {
	return NewPool(&nodestate.State{Config: config.Config{MaxMessageBytes: 2 * capacity}}, r, nil)
}
