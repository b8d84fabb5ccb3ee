package cluster

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestReplicasShareOffers(t *testing.T) {
	p := newSyntheticPeers(t)
	shares := func(id string) bool {
		return &p.table.members[id].offers.all().Functions[0] == &p.table.members["a"].offers.all().Functions[0]
	}
	p.join("a", serviceCatalog(0, "zone=1"))
	runtime.GC() // only a holds the decoded offers now
	p.join("b", serviceCatalog(0, "zone=2"))
	if got := p.ResourcesOf(p.ByID("b")); !shares("b") || !slices.Equal(got, []string{"zone=2"}) {
		t.Errorf("b has the resources %q and shares its offers: %v; want zone=2 and true", got, shares("b"))
	}

	p.change("b", &wire.Delta{Resources: []string{"zone=3"}, SetsResources: true})
	if !shares("b") {
		t.Error("b has its own offers after a change of its resources")
	}

	p.join("late", emptyCatalog)
	p.change("late", &wire.Delta{Added: serviceCatalog(0).Functions})
	if !shares("late") {
		t.Error("a replica that has registered its functions after joining has its own offers")
	}

	withdrawn := serviceCatalog(0).Functions[0].Name
	p.change("b", &wire.Delta{Removed: []wire.OfferKey{{Name: withdrawn}}})
	if shares("b") || len(p.ByID("a").offers.all().Functions) != 200 || len(p.Routes.Nodes(withdrawn, nil)) != 2 {
		t.Error("b's withdrawal has not changed b alone")
	}
}

func TestChangeThatFollowsMergeIsKept(t *testing.T) {
	p := newSyntheticPeers(t)
	p.join("a", emptyCatalog)
	g := &wire.Gossip{Records: []wire.Record{peerRecord("a", 2)}}
	for i, added := range [][]wire.Offer{serviceCatalog(0).Functions, {{Name: "last"}}} { // the first causes a merge
		delta, err := wire.AppendDelta(nil, &wire.Delta{Added: added})
		testkit.Must(t, err)
		g.Changes = append(g.Changes, wire.Changes{ID: "a", Version: peerIncarnation + 1 + uint64(i), Deltas: []string{string(delta)}})
	}
	p.receive(g)
	if got := len(p.ByID("a").offers.all().Functions); got != 201 {
		t.Errorf("a has %d functions, want 201", got)
	}
}

// BenchmarkMemberTable measures the heap of a table of synthetic peers, each a replica of one of five services, and the
// time to add one.
func BenchmarkMemberTable(b *testing.B) {
	heap := func() float64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	var services [5][]wire.Offer
	for i := range services {
		services[i] = serviceCatalog(i).Functions
	}
	for _, size := range []struct{ nodes, zones int }{{200, 3}, {1000, 3}, {10_000, 3}, {1000, 1000}} {
		b.Run(fmt.Sprintf("nodes=%d/zones=%d", size.nodes, size.zones), func(b *testing.B) {
			var used float64
			var receiving time.Duration
			for b.Loop() {
				before := heap()
				p := newSyntheticPeers(b)
				for i := range size.nodes {
					catalog := &wire.Catalog{Resources: []string{fmt.Sprint("zone=", i%size.zones)}, Functions: services[i%len(services)]}
					g := p.arrival(fmt.Sprint("node-", i), catalog)
					start := time.Now()
					p.receive(g)
					receiving += time.Since(start)
				}
				used = heap() - before
			}
			b.ReportMetric(used/1e6, "MB")
			b.ReportMetric(float64(receiving.Microseconds())/float64(b.N*size.nodes), "µs/node")
		})
	}
}
