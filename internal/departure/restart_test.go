package departure

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestRestartReachesPeers follows a restart through changes, and through the catalog that a later node gets.
func TestRestartReachesPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := newTestRecord(t, 64<<20, "gpu")
		member := Node{ID: origin.node.ID, Incarnation: 1}
		follow := func(departures []wire.Departure) *Record {
			c := newTestRecord(t, 64<<20)
			c.node.ID = "peer"
			c.NodeChanged(member, ReplacementOf(new(wire.Catalog), &wire.Catalog{Departures: departures}))
			c.members = fakeCluster{member.ID: true}
			return c
		}
		peer := follow(nil)
		announce := func(restart *registry.Restart) {
			origin.offers.Registry.Update(func(tx *registry.Tx) { tx.SetRestart(restart) })
			var d wire.Delta
			d.Departures, d.SetsDepartures = origin.TakeListChanges()
			peer.NodeChanged(member, DeltaOf(new(wire.Catalog), &d))
		}
		want := func(c *Record, since time.Time, function, node string, locs ...string) {
			t.Helper()
			if got := c.RestartingSince(function, node, locs); !got.Equal(since) {
				t.Errorf("%s%q on %q is restarting since %v, want %v", function, locs, node, got, since)
			}
		}

		exited, never := time.Now(), time.Time{}
		announce(&registry.Restart{Since: exited, Offers: map[string][][]string{"f": {{"a"}}, "g": {nil}}})
		testkit.Pass(2 * reportTTL)
		joiner := follow(origin.RebuildList())
		for _, c := range []*Record{peer, joiner} {
			want(c, exited, "f", "", "a", "gpu")
			want(c, exited, "g", origin.node.ID)
			want(c, never, "f", "", "b")
			want(c, never, "f", "other")
			want(c, never, "h", "")
			if got := c.MissingShards("f", "", nil)["a"].RestartingSince(); !got.Equal(exited) {
				t.Errorf("the shard is restarting since %v", got)
			}
		}

		announce(nil)
		want(peer, never, "f", "")
		if lost := peer.MissingShards("f", "", nil); len(lost) > 0 {
			t.Errorf("the restart has left the departures %v", lost)
		}
		joiner.NodeGone(member, wire.NodeDied, new(wire.Catalog), func() {})
		want(joiner, never, "f", "")
	})
}
