package cluster

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A client may move to the first referral that responds.
func TestEachClientGetsItsOwnReferrals(t *testing.T) {
	for _, members := range []int{3, 5 * maxReferrals, 2 * referralPoolSize} {
		synctest.Test(t, func(t *testing.T) {
			c := newTestCluster(t)
			c.setNetwork(new(fakeNetwork))
			c.table.mu.Lock()
			for i := range members {
				addMember(c, strconv.Itoa(i), gossip.Alive)
			}
			c.referrals.update()
			c.table.mu.Unlock()
			testkit.Pass(2 * referralDelay)

			first := make(map[string]bool)
			for range 2000 {
				urls := c.Referrals()
				first[urls[0]] = true
				slices.Sort(urls)
				if got, want := len(slices.Compact(urls)), min(members, maxReferrals); got != want {
					t.Fatalf("%d members: a client got %d distinct referrals, want %d", members, got, want)
				}
			}
			if got, want := len(first), min(members, referralPoolSize); got != want {
				t.Errorf("%d members: %d were some client's first referral, want %d", members, got, want)
			}
		})
	}
}

// TestGuardedNodeGivesNoReferrals matters because the other nodes might not check the client's calls.
func TestGuardedNodeGivesNoReferrals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		c.node.Options.AuthorizeEntry = func(context.Context, *hook.Invocation) error { return nil }
		c.setNetwork(new(fakeNetwork))
		c.table.mu.Lock()
		addMember(c, "a", gossip.Alive)
		c.referrals.update()
		c.table.mu.Unlock()
		testkit.Pass(2 * referralDelay)
		if got := c.Referrals(); len(got) > 0 {
			t.Errorf("a node with an authorizer refers its clients to %q, want no referrals", got)
		}
	})
}
