package balancer

import (
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestShardedCallRunsOnlyOnEligibleOwner has an idempotent provider on this node, which ordinary routing falls back on.
// The key belongs to another node, whose registration is not idempotent.
func TestShardedCallRunsOnlyOnEligibleOwner(t *testing.T) {
	picker := newPicker(enginetest.NewEnv(t))
	enginetest.Register(t, picker.env, "f", registry.NewFunction(func() {}, nil, registry.Options{Sharded: true, Idempotent: true}))
	owner := &enginetest.AddMember(t, picker.env, "owner", wire.Offer{Name: "f", Sharded: true}).Node
	q := newQuery("f")
	for q.Key = 1; ; q.Key++ {
		choice, err := picker.choose(q, nil)
		testkit.Must(t, err)
		if choice.Target.Node == owner {
			break
		}
	}
	if !q.Owned() {
		t.Error("the call is not marked as owned, so it could overflow to another node")
	}
	for name, change := range map[string]func(*Query){
		"that may have run":        func(q *Query) { q.MayHaveRun = true },
		"that is pinned here":      func(q *Query) { q.LocalOnly = true },
		"that the owner forwarded": func(q *Query) { q.From = owner.ID },
		"at the limit of hops":     func(q *Query) { q.Hops = route.MaxHops },
	} {
		changed := *q
		change(&changed)
		_, err := picker.choose(&changed, nil)
		testkit.WantError(t, "sharded call "+name, err, rpcerr.Unavailable, rpcerr.ExecutedNo)
	}
	_, err := picker.choose(q, []*route.Node{owner})
	testkit.WantError(t, "sharded call that has failed on its owner", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
}

func TestShardedCallNamesRemoteShard(t *testing.T) {
	picker := newPicker(enginetest.NewEnv(t))
	offer := wire.Offer{Name: "f", Locs: []string{"shard=1"}}
	m := enginetest.AddMember(t, picker.env, "m", offer)
	offer.Sharded = true // the table must notice a change of this flag alone
	picker.env.Cluster.Routes.Replace(&m.Node, &wire.Catalog{Functions: []wire.Offer{{Name: "f", Locs: offer.Locs}}},
		&wire.Catalog{Functions: []wire.Offer{offer}})
	_, err := picker.choose(newQuery("f"), nil)
	testkit.WantError(t, "call without a shard", err, rpcerr.InvalidRequest, rpcerr.ExecutedNo)

	// The entry node has added the shard to select the registration that it authorized.
	var q Query
	picker.Describe(&q, &wire.Request{AuthorizedLocs: offer.Locs}, new(job.Origin), &wire.Command{Function: "f", Locs: offer.Locs})
	_, err = picker.choose(&q, nil)
	testkit.WantError(t, "call whose caller has named no shard", err, rpcerr.InvalidRequest, rpcerr.ExecutedNo)
}

func TestPinnedCall(t *testing.T) {
	picker, members := newCluster(t, 1)
	q := newQuery("f")
	q.node = members[0].ID
	choice, err := picker.choose(q, nil)
	testkit.Must(t, err)
	if choice.Target.Idempotent {
		t.Error("the target is idempotent, want it to be like its registration, which is not")
	}
	_, err = picker.choose(q, []*route.Node{&members[0].Node})
	testkit.WantError(t, "call that has failed on its node", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
	q.Hops = route.MaxHops
	_, err = picker.choose(q, nil)
	testkit.WantError(t, "call at the limit of hops", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
}
