package departure

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// announceDepartures applies the changes of c's departures to its catalog. It returns the size of the delta.
func announceDepartures(t rapid.TB, c *Record, catalog *wire.Catalog) int {
	var d wire.Delta
	d.Departures, d.SetsDepartures = c.TakeListChanges()
	text, err := wire.AppendDelta(nil, &d)
	if err != nil {
		t.Fatal(err)
	}
	if catalog != nil {
		*catalog = *catalog.Apply(&d)
	}
	return len(text)
}

// fakeCluster has no routes. This node is a relay, and follows the nodes with these IDs.
type fakeCluster map[string]bool

func (fakeCluster) EachMatch(string, []string, string, func(_, _ []string) bool) {}

func (c fakeCluster) Follows(id string, _ uint64) bool { return c[id] }

func (fakeCluster) HasResource(string) bool { return false }

func (fakeCluster) IsRelay() bool { return true }

func newTestRecord(tb testing.TB, maxMessageBytes int64, resources ...string) *Record {
	tb.Helper()
	node := nodestate.New("self")
	node.Configure(config.Config{Name: "node", MaxMessageBytes: maxMessageBytes}, config.ServerOptions{})
	offers := registry.NewLocal(new(registry.Registry), &node.Local, nil)
	offers.SetResources(resources)
	cluster := make(fakeCluster)
	return NewRecord(node, offers, cluster, cluster)
}

func exitWorker(c *Record, serial int, locs ...[]string) {
	var offers []wire.OfferKey
	for _, set := range locs {
		offers = append(offers, wire.OfferKey{Name: "f", Locs: set})
	}
	c.current.add(key{c.node.ID, uint64(serial)}, c.exitOf(offers))
}

func missingLocs(c *Record, required []string) map[string]bool {
	missing := make(map[string]bool)
	for loc := range c.MissingShards("f", "", required) {
		missing[loc] = true
	}
	return missing
}

// A node that reads the edited list must report the same shards as the node that saw everything happen.
func TestEditedListMatchesDepartures(t *testing.T) {
	locs := rapid.SampledFrom([][]string{{"a"}, {"b"}, {"a", "gpu"}, {"b", "gpu"}, {"c", "gpu"}, {"gpu"}})
	rapid.Check(t, func(rt *rapid.T) {
		c, catalog := newTestRecord(t, 64<<20), new(wire.Catalog)
		serial := rapid.IntRange(2, 6) // above the incarnation
		rt.Repeat(map[string]func(*rapid.T){
			"exit": func(rt *rapid.T) {
				exitWorker(c, serial.Draw(rt, "serial"), locs.Draw(rt, "one"), locs.Draw(rt, "other"))
			},
			"expire":   func(rt *rapid.T) { c.current.remove(key{c.node.ID, uint64(serial.Draw(rt, "serial"))}) },
			"retire":   func(rt *rapid.T) { c.current.retire("f", locs.Draw(rt, "locs"), nil, nil) },
			"announce": func(rt *rapid.T) { announceDepartures(rt, c, catalog) },
		})
		announceDepartures(rt, c, catalog)
		joiner := newTestRecord(t, 64<<20)
		joiner.NodeChanged(Node{ID: "relay"}, ReplacementOf(new(wire.Catalog), catalog))
		for _, required := range [][]string{nil, {"gpu"}, {"a"}} {
			if got, want := missingLocs(joiner, required), missingLocs(c, required); !reflect.DeepEqual(got, want) {
				rt.Fatalf("with %q: got %v, want %v", required, got, want)
			}
		}
	})
}

func TestFullListStaysCheap(t *testing.T) {
	const exits = 1500
	for _, maxMessageBytes := range []int64{64 << 10, 64 << 20} {
		c, catalog := newTestRecord(t, maxMessageBytes), new(wire.Catalog)
		total := 0
		for i := range exits {
			exitWorker(c, i, []string{fmt.Sprint("s=", i)})
			total += announceDepartures(t, c, catalog)
			if newest := c.listed.sizes[key{c.node.ID, uint64(i)}]; newest == 0 {
				t.Fatalf("exit %d is not listed", i)
			}
		}
		text, err := wire.AppendCatalog(nil, catalog)
		if err != nil || int64(len(text)) > maxMessageBytes/6 || total > 300*exits {
			t.Errorf("limit %d: the catalog has %d bytes, %v; each exit took %d", maxMessageBytes, len(text), err, total/exits)
		}
	}
}

func TestDeparturesExpire(t *testing.T) {
	c, catalog := newTestRecord(t, 64<<20), new(wire.Catalog)
	exitWorker(c, 1, []string{"a"})
	announceDepartures(t, c, catalog)
	c.current.expiring[0].since = time.Now().Add(-reportTTL)
	announceDepartures(t, c, catalog)
	if left := len(catalog.Departures) + len(c.current.entries) + len(c.current.byLoc) + c.current.size + int(c.listed.size); left != 0 {
		t.Errorf("left: %+v, %+v, %+v", catalog.Departures, c.current, c.listed)
	}
}

// BenchmarkWorkerExit measures the exit of a worker and the arrival of its replacement, after the exits of others.
func BenchmarkWorkerExit(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(fmt.Sprintf("exits=%d", n), func(b *testing.B) {
			c := newTestRecord(b, 64<<20)
			for i := range n {
				exitWorker(c, i, []string{fmt.Sprint("s=", i)})
			}
			announceDepartures(b, c, nil)
			locs, total := []string{"churn"}, 0
			b.ReportAllocs()
			for b.Loop() {
				exitWorker(c, n, locs)
				total += announceDepartures(b, c, nil)
				c.current.retire("f", locs, nil, nil)
				total += announceDepartures(b, c, nil)
			}
			b.ReportMetric(float64(total)/float64(b.N), "wire-B/op")
		})
	}
}
