package cluster

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// announceAbsences applies the changes of c's losses to its catalog. It returns the size of the delta.
func announceAbsences(t rapid.TB, c *Cluster, catalog *wire.Catalog) int {
	var d wire.Delta
	d.Absences, d.SetsAbsences = c.takeAbsences()
	text, err := wire.AppendDelta(nil, &d)
	if err != nil {
		t.Fatal(err)
	}
	if catalog != nil {
		*catalog = *catalog.Apply(&d)
	}
	return len(text)
}

// newLossyCluster returns a cluster that announces its losses.
func newLossyCluster(tb testing.TB, maxMessageBytes int64) *Cluster {
	tb.Helper()
	c := newTestCluster(tb)
	c.machine = gossip.New(0, gossip.Config{ID: c.node.ID, Rand: rand.New(rand.NewPCG(1, 1))})
	c.absences = newAbsenceList(c.node.ID, maxMessageBytes)
	return c
}

func exitWorker(c *Cluster, serial int, locs ...[]string) {
	var offers []wire.OfferKey
	for _, set := range locs {
		offers = append(offers, wire.OfferKey{Name: "f", Locs: set})
	}
	c.lost.add(lossKey{c.node.ID, uint64(serial)}, c.lostWorkers(offers))
}

func missingLocs(c *Cluster, required []string) map[string]bool {
	missing := make(map[string]bool)
	for loc := range c.LostLocs("f", "", required) {
		missing[loc] = true
	}
	return missing
}

// A node that reads the edited list must report the same shards as the node that saw everything happen.
func TestEditedAbsencesMatchLosses(t *testing.T) {
	locs := rapid.SampledFrom([][]string{{"a"}, {"b"}, {"a", "gpu"}, {"b", "gpu"}, {"c", "gpu"}, {"gpu"}})
	rapid.Check(t, func(rt *rapid.T) {
		c, catalog := newLossyCluster(t, 64<<20), new(wire.Catalog)
		serial := rapid.IntRange(2, 6) // above the incarnation
		rt.Repeat(map[string]func(*rapid.T){
			"exit": func(rt *rapid.T) {
				exitWorker(c, serial.Draw(rt, "serial"), locs.Draw(rt, "one"), locs.Draw(rt, "other"))
			},
			"expire":   func(rt *rapid.T) { c.lost.remove(lossKey{c.node.ID, uint64(serial.Draw(rt, "serial"))}) },
			"retire":   func(rt *rapid.T) { c.lost.retire("f", locs.Draw(rt, "locs"), nil, nil) },
			"announce": func(rt *rapid.T) { announceAbsences(rt, c, catalog) },
		})
		announceAbsences(rt, c, catalog)
		joiner := newLossyCluster(t, 64<<20)
		joiner.learnAbsences(joiner.ensureMember("relay"), catalog.Absences)
		for _, required := range [][]string{nil, {"gpu"}, {"a"}} {
			if got, want := missingLocs(joiner, required), missingLocs(c, required); !reflect.DeepEqual(got, want) {
				rt.Fatalf("with %q: got %v, want %v", required, got, want)
			}
		}
	})
}

func TestFullAbsenceListStaysCheap(t *testing.T) {
	const exits = 1500
	for _, maxMessageBytes := range []int64{64 << 10, 64 << 20} {
		c, catalog := newLossyCluster(t, maxMessageBytes), new(wire.Catalog)
		total := 0
		for i := range exits {
			exitWorker(c, i, []string{fmt.Sprint("s=", i)})
			total += announceAbsences(t, c, catalog)
			if newest := c.absences.sizes[lossKey{c.node.ID, uint64(i)}]; newest == 0 {
				t.Fatalf("exit %d is not listed", i)
			}
		}
		text, err := wire.AppendCatalog(nil, catalog)
		if err != nil || int64(len(text)) > maxMessageBytes/6 || total > 300*exits {
			t.Errorf("limit %d: the catalog has %d bytes, %v; each exit took %d", maxMessageBytes, len(text), err, total/exits)
		}
	}
}

func TestLossesExpire(t *testing.T) {
	c, catalog := newLossyCluster(t, 64<<20), new(wire.Catalog)
	exitWorker(c, 1, []string{"a"})
	announceAbsences(t, c, catalog)
	c.lost.expiring[0].since = time.Now().Add(-lossTTL)
	announceAbsences(t, c, catalog)
	if left := len(catalog.Absences) + len(c.lost.catalogs) + len(c.lost.byLoc) + c.lost.size + int(c.absences.size); left != 0 {
		t.Errorf("left: %+v, %+v, %+v", catalog.Absences, c.lost, c.absences)
	}
}

// BenchmarkWorkerExit measures the exit of a worker and the arrival of its replacement, after the exits of others.
func BenchmarkWorkerExit(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(fmt.Sprintf("exits=%d", n), func(b *testing.B) {
			c := newLossyCluster(b, 64<<20)
			for i := range n {
				exitWorker(c, i, []string{fmt.Sprint("s=", i)})
			}
			announceAbsences(b, c, nil)
			locs, total := []string{"churn"}, 0
			b.ReportAllocs()
			for b.Loop() {
				exitWorker(c, n, locs)
				total += announceAbsences(b, c, nil)
				c.lost.retire("f", locs, nil, nil)
				total += announceAbsences(b, c, nil)
			}
			b.ReportMetric(float64(total)/float64(b.N), "wire-B/op")
		})
	}
}
