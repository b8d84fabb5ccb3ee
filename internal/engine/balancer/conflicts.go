package balancer

import (
	"fmt"
	"math"
	"slices"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file keeps a call from treating different shards as replicas. Registrations conflict if they match a call and have
// different values for a key that the call does not name, such as region=eu and region=us. The resources of their nodes do
// not count. The call is refused if one of its best matches has a conflict, unless it prefers a registration without one. A
// conflicting registration is never its standby.

// conflicts describes the conflicts of one call.
type conflicts struct {
	byKey map[string]*conflict // empty if there are none
	best  *conflict            // one in which a best match takes part, or nil
}

// A conflict is about one key.
type conflict struct {
	one, other []string // the locs with that key of two registrations; other is nil while all agree
	rank       int      // the best rank of a registration with the key
}

var noConflicts = new(conflicts)

// conflictsOf returns the conflicts among the registrations that match q, whether or not its caller may use them.
// node is the only node that counts, or "".
func (p *Picker) conflictsOf(q *route.Query, node string) *conflicts {
	var all *conflicts
	memo := p.cluster.Routes.Memo(q)
	if memo != nil {
		all, _ = memo.Load().(*conflicts)
	}
	if all == nil {
		if all = p.findConflicts(q, ""); memo != nil {
			memo.Store(all)
		}
	}
	if q.Hops > 0 { // the coordinator has chosen this node
		node = p.node.ID
	}
	if len(all.byKey) == 0 || node == "" {
		return all
	}
	return p.findConflicts(q, node)
}

// findConflicts implements conflictsOf.
func (p *Picker) findConflicts(q *route.Query, node string) *conflicts {
	function, named := q.Function, q.Locs
	if !p.offers.HasKeyBeyond(function, named) && !p.cluster.Routes.HasKeyBeyond(function, named) {
		return noConflicts
	}
	r := &conflicts{byKey: make(map[string]*conflict)}
	bestRank := math.MaxInt
	p.newShardScope(node, function).eachMatch(named, func(offered, _ []string) bool {
		rank := route.ExtraLocs(offered, named)
		bestRank = min(bestRank, rank)
		r.add(offered, named, rank)
		return true
	})
	for key, k := range r.byKey {
		if k.other == nil {
			delete(r.byKey, key)
		} else if k.rank == bestRank {
			r.best = k
		}
	}
	return r
}

// add records the sorted locs of a matching registration.
func (r *conflicts) add(offered, named []string, rank int) {
	for len(offered) > 0 {
		key, n := route.KeyOf(offered[0]), 1
		for key != "" && n < len(offered) && route.KeyOf(offered[n]) == key {
			n++
		}
		values := offered[:n]
		offered = offered[n:]
		switch k := r.byKey[key]; {
		case key == "", route.NamesKey(named, key):
		case k == nil:
			r.byKey[key] = &conflict{one: values, rank: rank}
		default:
			if k.rank = min(k.rank, rank); !slices.Equal(k.one, values) {
				k.other = values
			}
		}
	}
}

func (r *conflicts) involves(loc string) bool { return r.byKey[route.KeyOf(loc)] != nil }

// avoidConflicts returns choice, or a replacement if it is a standby that has a conflict.
func (p *Picker) avoidConflicts(choice cluster.Choice, q *Query, tried []*route.Node) (_ cluster.Choice, err error) {
	r := p.conflictsOf(&q.Query, q.node)
	// A conflict among the best matches comes before a denial, which would name a shard that the caller has not chosen.
	if len(r.byKey) == 0 || choice.Forbidden && r.best == nil {
		return choice, nil
	}
	found := r.best
	if choice.Preferred && !slices.ContainsFunc(p.locsOf(choice.Target, q.Function, q.preferredLocs()), r.involves) {
		return choice, nil
	}
	if found == nil && p.conflictOf(r, choice, q) != nil {
		plain := *q
		plain.prefer, plain.BestRank = nil, true
		if choice, err = p.lookUp(&plain, tried); err != nil {
			return choice, err
		}
		found = p.conflictOf(r, choice, q)
	}
	if found == nil {
		return choice, nil
	}
	locs := registry.SortedSet(slices.Concat(found.one, found.other))
	examples := fmt.Sprintf("%q and %q", locs[0], locs[1])
	if q.Permitted != nil { // the caller must not learn the locs of others
		examples = route.KeyOf(locs[0]) + "NAME"
	}
	return cluster.Choice{}, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
		"function %q is sharded by its locs, such as %s, and the call names none of them; name one, or all with a fan-out; "+
			"if they only label replicas, make them resources of the nodes, or omit the \"=\"", q.Function, examples)
}

// conflictOf returns a conflict in which the chosen registration takes part, or nil. A loc that the caller itself prefers is
// its choice.
func (p *Picker) conflictOf(r *conflicts, choice cluster.Choice, q *Query) *conflict {
	locs := q.Locs
	if choice.Preferred {
		locs = q.preferredLocs()
	}
	for _, loc := range p.locsOf(choice.Target, q.Function, locs) {
		if k := r.byKey[route.KeyOf(loc)]; k != nil && (q.prefersByDefault || !slices.Contains(q.prefer, loc)) {
			return k
		}
	}
	return nil
}

// locsOf returns the locs of the registration that a target uses for a call with the given locs. It returns nil if that
// has just gone.
func (p *Picker) locsOf(target *route.Target, function string, locs []string) []string {
	if target.Local != nil {
		return registry.OfferOf(target).Locs
	}
	own, _ := p.cluster.Routes.OfferOf(target.Node, function, locs)
	return own
}
