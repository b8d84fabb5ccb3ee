package worker

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestSuccession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(registry.Registry)
		pool := newPool(r, maxOfferBytes)
		s := pool.NewSuccession()
		start := func(functions ...string) *Worker {
			w, hello := &Worker{groups: make(map[*group]int)}, new(wire.WorkerNotice)
			for _, name := range functions {
				hello.Offers = append(hello.Offers, wire.WorkerOffer{Function: name})
			}
			if err := pool.Register(w, hello); err != nil {
				t.Fatal(err)
			}
			s.Add(w)
			return w
		}
		after := func(d time.Duration, event string, want ...string) {
			t.Helper()
			testkit.Pass(d)
			synctest.Wait()
			var got []string
			if restart := r.Restart(); restart != nil {
				got = slices.Sorted(maps.Keys(restart.Offers))
			}
			if !slices.Equal(got, want) {
				t.Errorf("after %s, %q are expected back; want %q", event, got, want)
			}
		}

		w := start("f", "g", "retired")
		pool.Goodbye(w, &wire.WorkerNotice{Offers: []wire.WorkerOffer{{Function: "retired"}}})
		after(0, "a withdrawal")
		pool.Disconnect(w, nil)
		after(time.Hour, "a long backoff", "f", "g")

		w = start("f")
		pool.Disconnect(w, nil)
		after(time.Hour, "a crash before the second HELLO", "f", "g")

		w = start("f")
		after(settleTime, "a restart without g")

		next := start("h")
		pool.Goodbye(w, &wire.WorkerNotice{Exiting: true})
		after(settleTime, "a replacement")

		pool.Unregister(next, nil)
		after(0, "an exit", "h")
		s.End()
		after(0, "the end")
		pool.Disconnect(start("f"), nil)
		after(0, "an exit after the end")
	})
}
