package cluster

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func addMember(c *Cluster, id string, state gossip.State, resources ...string) *Member {
	m := c.table.ensureMember(id)
	m.name, m.urls, m.known, m.state = id, []string{"ws://" + id + ".invalid"}, true, state
	m.offers.catalog = &wire.Catalog{Resources: resources, Functions: []wire.Offer{{Name: "f", Locs: []string{"data"}}}}
	c.table.census.update(m)
	return m
}

func TestFindPrefersHealthyThenNewest(t *testing.T) {
	c := newTestCluster(t)
	for i, state := range []gossip.State{gossip.Alive, gossip.Alive, gossip.Suspect} {
		m := addMember(c, strconv.Itoa(i), state)
		m.name, m.incarnation = "shared", int64(i)
	}
	for query, want := range map[string]string{"shared": "1", "2": "2"} {
		if got := c.Find(query).ID; got != want {
			t.Errorf("Find(%q) = %s, want %s", query, got, want)
		}
	}
}

// A node may hear of a restarted peer through gossip before it has a link to it.
func TestFindPrefersNewestWithoutLink(t *testing.T) {
	c := newTestCluster(t)
	old := addMember(c, "old", gossip.Alive)
	old.name = "shared"
	old.incarnation = 1
	old.gossipIncarnation = 1
	restarted := addMember(c, "new", gossip.Alive)
	restarted.name = "shared"
	restarted.gossipIncarnation = 2
	if got := c.Find("shared"); got != restarted {
		t.Errorf("Find returned %s, want %s", got.ID, restarted.ID)
	}
}

func TestOnlyCallableMembersProvide(t *testing.T) {
	c := newTestCluster(t)
	alive, suspect := addMember(c, "a", gossip.Alive, "gpu"), addMember(c, "b", gossip.Suspect, "gpu")
	addMember(c, "c", gossip.Dead, "gpu")
	addMember(c, "d", gossip.Alive)
	for _, m := range c.table.members {
		c.catalogs.syncRoutes(m)
	}
	if got, want := c.List.Count(), (MemberCounts{Alive: 3, Suspect: 1, Dead: 1}); got != want {
		t.Errorf("Count = %+v, want %+v", got, want)
	}
	got, err := c.List.Providers(false, "f", "data", "gpu")
	if want := []Provider{{"a", "a"}, {"b", "b"}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("Providers = %v, %v; want %v", got, err, want)
	}
	q := &route.Query{Function: "echo", Locs: []string{"gpu"}}
	var tried []*route.Node
	for _, want := range []*Member{alive, suspect} {
		if choice, err := c.ChooseBuiltin(q, tried); err != nil || MemberOf(choice) != want {
			t.Fatalf("ChooseBuiltin = %v, %v; want %s", choice, err, want.ID)
		}
		tried = append(tried, &want.Node)
	}
	if _, err := c.ChooseBuiltin(q, tried); !errors.Is(err, rpcerr.Unavailable) {
		t.Errorf("ChooseBuiltin = %v, want Unavailable", err)
	}
}

func TestReferralsAreLimitedAndBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, network := newTestCluster(t), new(fakeNetwork)
		c.setNetwork(network)
		c.table.mu.Lock()
		for i := range maxReferrals + 2 {
			addMember(c, strconv.Itoa(i), gossip.Alive)
			c.referrals.update()
		}
		c.table.mu.Unlock()
		testkit.Pass(2 * referralDelay)
		if n, sent := len(c.Referrals()), network.referrals.Load(); n != maxReferrals || sent != 1 {
			t.Errorf("sent %d referrals %d times, want %d once", n, sent, maxReferrals)
		}
	})
}
