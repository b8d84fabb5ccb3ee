package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestRestartReachesPeers follows a restart through changes, and through the catalog that a later node gets.
func TestRestartReachesPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		origin := newLossyCluster(t, 64<<20)
		origin.resources = []string{"gpu"}
		follow := func(absences []wire.Absence) (*Cluster, *Member) {
			c := newTestCluster(t)
			m := c.ensureMember(origin.node.ID)
			m.state = gossip.Alive
			text, err := wire.AppendCatalog(nil, &wire.Catalog{Absences: absences})
			if err != nil {
				t.Fatal(err)
			}
			c.updateCatalog(m, []string{string(text)}, nil)
			c.syncRoutes(m)
			return c, m
		}
		peer, member := follow(nil)
		announce := func(restart *registry.Restart) {
			origin.offers.Registry.Update(func(tx *registry.Tx) { tx.SetRestart(restart) })
			text, err := wire.AppendDelta(nil, &wire.Delta{Absences: origin.appendRestart(nil, false, false)})
			if err != nil {
				t.Fatal(err)
			}
			peer.updateCatalog(member, nil, []string{string(text)})
		}
		want := func(c *Cluster, since time.Time, function, node string, locs ...string) {
			t.Helper()
			if got := c.RestartingSince(function, node, locs); !got.Equal(since) {
				t.Errorf("%s%q on %q is restarting since %v, want %v", function, locs, node, got, since)
			}
		}

		exited, never := time.Now(), time.Time{}
		announce(&registry.Restart{Since: exited, Offers: map[string][][]string{"f": {{"a"}}, "g": {nil}}})
		<-time.After(2 * lossTTL)
		joiner, joined := follow(origin.appendRestart(nil, true, false))
		for _, c := range []*Cluster{peer, joiner} {
			want(c, exited, "f", "", "a", "gpu")
			want(c, exited, "g", origin.node.ID)
			want(c, never, "f", "", "b")
			want(c, never, "f", "other")
			want(c, never, "h", "")
			if got := c.LostLocs("f", "", nil)["a"].RestartingSince(); !got.Equal(exited) {
				t.Errorf("the shard is restarting since %v", got)
			}
		}

		announce(nil)
		want(peer, never, "f", "")
		if lost := peer.LostLocs("f", "", nil); len(lost) > 0 {
			t.Errorf("the restart has left the losses %v", lost)
		}
		joined.state = gossip.Dead
		joiner.syncRoutes(joined)
		want(joiner, never, "f", "")
	})
}
