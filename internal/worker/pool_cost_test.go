package worker

import (
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/wire"
)

func shardNotice(shard int) *wire.WorkerNotice {
	return &wire.WorkerNotice{Offers: []wire.WorkerOffer{{
		Function: "get", Locs: []string{"shard=" + strconv.Itoa(shard)},
		Signature: json.RawMessage(`"(key)"`), Schema: json.RawMessage(`{"params":[{"type":"string"}]}`),
	}}}
}

// shardChurn fills a pool with n offers. It returns a function that adds one more and removes it.
func shardChurn(tb testing.TB, n int) (pool *Pool, churn func()) {
	tb.Helper()
	pool = newPool(new(registry.Registry), maxOfferBytes)
	var w *Worker
	register := func(notice *wire.WorkerNotice) {
		if err := pool.Register(w, notice); err != nil {
			tb.Fatal(err)
		}
	}
	for i := range n {
		if i%(n/8) == 0 {
			w = &Worker{groups: make(map[*group]int)}
		}
		register(shardNotice(i))
	}
	notice := shardNotice(n)
	return pool, func() {
		register(notice)
		pool.Goodbye(w, notice)
	}
}

func TestRegistrationCostIsConstant(t *testing.T) {
	_, few := shardChurn(t, 80)
	_, many := shardChurn(t, 800)
	if a, b := allocs.PerRun(t, 50, few), allocs.PerRun(t, 50, many); b > 1.5*a {
		t.Errorf("%v allocations beside 80 offers, %v beside 800", a, b)
	}
}

func TestEmptiedPoolHoldsNothing(t *testing.T) {
	pool, churn := shardChurn(t, 80)
	churn()
	for _, w := range pool.workers {
		pool.Unregister(w, []wire.WorkerOffer{{Function: "get"}})
		if w.schemaBytes != 0 || len(w.groupsByName) > 0 {
			t.Errorf("worker %d has %d bytes of schemas and %d names, want none after it has withdrawn all", w.number, w.schemaBytes, len(w.groupsByName))
		}
	}
	if pool.offerBytes != 0 || pool.signatures.bytes != 0 || len(pool.signatures.bySize) > 0 {
		t.Errorf("%d bytes of offers, and signatures %+v", pool.offerBytes, pool.signatures)
	}
}

func TestLowestFreeNumberIsAssigned(t *testing.T) {
	pool, _ := shardChurn(t, 8)
	for _, n := range []int{5, 2, 8} {
		pool.releaseNumber(pool.workers[n])
	}
	for _, want := range []int{2, 5, 8, 9} {
		w := new(Worker)
		pool.assignNumber(w)
		if w.number != want {
			t.Errorf("got number %d, want %d", w.number, want)
		}
	}
}

func BenchmarkSeparateRegistration(b *testing.B) {
	for _, n := range []int{800, 8000} {
		b.Run(fmt.Sprintf("offers=%d", n), func(b *testing.B) {
			_, churn := shardChurn(b, n)
			b.ReportAllocs()
			for b.Loop() {
				churn()
			}
		})
	}
}
