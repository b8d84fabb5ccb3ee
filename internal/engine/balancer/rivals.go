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

// This file keeps a call from treating different shards as replicas. Registrations are rivals if they match a call and have
// different values for a key that the call does not name, such as region=eu and region=us. The resources of their nodes do
// not count. The call is refused if a rival is among its best matches, unless it prefers a registration that is none. It
// never uses one as a standby.

// rivals describes the rivals of one call.
type rivals struct {
	byKey map[string]*rivalry // empty if there are none
	best  *rivalry            // one in which a best match takes part, or nil
}

// A rivalry is about one key.
type rivalry struct {
	one, other []string // the locs with that key of two registrations; other is nil while all agree
	rank       int      // the best rank of a registration with the key
}

var noRivals = new(rivals)

// rivalsOf returns the rivals among the registrations that match q, whether or not its caller may use them. node is the only node that counts, or "".
func (p *Picker) rivalsOf(q *route.Query, node string) *rivals {
	var all *rivals
	memo := p.cluster.Routes.Memo(q)
	if memo != nil {
		all, _ = memo.Load().(*rivals)
	}
	if all == nil {
		if all = p.findRivals(q, ""); memo != nil {
			memo.Store(all)
		}
	}
	if q.Hops > 0 { // the coordinator has chosen this node
		node = p.node.ID
	}
	if len(all.byKey) == 0 || node == "" {
		return all
	}
	return p.findRivals(q, node)
}

// findRivals implements rivalsOf.
func (p *Picker) findRivals(q *route.Query, node string) *rivals {
	function, named := q.Function, q.Locs
	if !p.offers.HasKeyBeyond(function, named) && !p.cluster.Routes.HasKeyBeyond(function, named) {
		return noRivals
	}
	r := &rivals{byKey: make(map[string]*rivalry)}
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
func (r *rivals) add(offered, named []string, rank int) {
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
			r.byKey[key] = &rivalry{one: values, rank: rank}
		default:
			if k.rank = min(k.rank, rank); !slices.Equal(k.one, values) {
				k.other = values
			}
		}
	}
}

func (r *rivals) contests(loc string) bool { return r.byKey[route.KeyOf(loc)] != nil }

// avoidRivals returns choice, or a replacement if it is a standby that has rivals.
func (p *Picker) avoidRivals(choice cluster.Choice, q *Query, tried []*route.Node) (_ cluster.Choice, err error) {
	r := p.rivalsOf(&q.Query, q.node)
	if len(r.byKey) == 0 || choice.Forbidden && r.best == nil {
		return choice, nil
	}
	contested := r.best
	if choice.Preferred && !slices.ContainsFunc(p.locsOf(choice.Target, q.Function, q.preferredLocs()), r.contests) {
		return choice, nil
	}
	if contested == nil && p.rivalryOf(r, choice, q) != nil {
		plain := *q
		plain.prefer, plain.BestRank = nil, true
		if choice, err = p.lookUp(&plain, tried); err != nil {
			return choice, err
		}
		contested = p.rivalryOf(r, choice, q)
	}
	if contested == nil {
		return choice, nil
	}
	locs := registry.SortedSet(slices.Concat(contested.one, contested.other))
	examples := fmt.Sprintf("%q and %q", locs[0], locs[1])
	if q.Permitted != nil { // the caller must not learn the locs of others
		examples = route.KeyOf(locs[0]) + "NAME"
	}
	return cluster.Choice{}, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
		"function %q is sharded by its locs, such as %s, and the call names none of them; name one, or all with a fan-out; "+
			"if they only label replicas, make them resources of the nodes, or omit the \"=\"", q.Function, examples)
}

// rivalryOf returns a rivalry in which the chosen registration takes part, or nil. A loc that the caller itself prefers is
// its choice.
func (p *Picker) rivalryOf(r *rivals, choice cluster.Choice, q *Query) *rivalry {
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
