package balancer

import (
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/departure"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// A shardView is a snapshot of what this node knows about the shards of a fan-out. A shard is a loc, which the fan-out
// gives by name ("shard=1") or by pattern ("shard=*"). The view covers at least the locs that these can match, and
// matchShards does the exact matching.
type shardView struct {
	provided []string                       // the locs that have a provider, sorted
	lost     map[string]departure.Departure // the locs whose provider has gone
	isolated bool                           // this node may not know all members
	unsynced bool                           // the routing table may lack offers of live members
}

// viewShards returns the view for cmd. node is the ID or name of the only node that counts, or empty for all nodes.
//
// The cluster may change meanwhile, so the order of the reads matters. Whether all catalogs have arrived is read first:
// otherwise a catalog that arrives after the offers were read would make an incomplete view look complete. Departures
// are read last, so that a shard that goes meanwhile appears as provided or lost, and never as neither.
func (p *Picker) viewShards(node string, cmd *wire.Command, hasPattern bool) (view shardView) {
	scope := p.newShardScope(node, cmd.Function)
	view.unsynced = scope.node != p.node.ID && !p.cluster.Readiness.HasAllCatalogs()
	view.isolated = scope.node == "" && p.cluster.Condition().Isolated
	if hasPattern {
		view.provided = scope.withPrefix(cmd.Locs, commonPrefix(cmd.Options.FanOut))
	} else {
		view.provided = slices.DeleteFunc(slices.Clone(cmd.Options.FanOut), func(shard string) bool { return scope.lacks(cmd.Locs, shard) })
	}
	mayLackShards := hasPattern || len(view.provided) < len(cmd.Options.FanOut)
	if mayLackShards {
		view.lost = p.cluster.MissingShards(cmd.Function, scope.node, cmd.Locs)
	}
	view.provided = registry.SortedSet(view.provided)
	return view
}

// commonPrefix returns a prefix of every loc that the names and patterns match.
func commonPrefix(shards []string) string {
	prefix := shards[0]
	for _, shard := range shards {
		shard = strings.TrimSuffix(shard, "*")
		n := 0
		for n < min(len(prefix), len(shard)) && prefix[n] == shard[n] {
			n++
		}
		prefix = prefix[:n]
	}
	return prefix
}

// A shardScope selects the offers of one function that a request may use.
type shardScope struct {
	picker   *Picker
	function string
	node     string // ID of the only node that counts, if the request names one
}

// newShardScope returns the scope of a function. node is an ID, a name, which is resolved to an ID, or empty.
func (p *Picker) newShardScope(node, function string) shardScope {
	if m := p.cluster.Find(node); node != "" && m != nil {
		node = m.ID
	}
	if node == p.node.Name() {
		node = p.node.ID
	}
	return shardScope{p, function, node}
}

// eachMatch calls visit with the locs and the node's resources of each offer that has all of locs. It makes one pass
// over local offers and one over remote offers. If visit returns false, only the current pass ends.
func (s shardScope) eachMatch(locs []string, visit func(offered, resources []string) bool) {
	if s.node == "" || s.node == s.picker.node.ID {
		s.picker.offers.EachMatch(s.function, locs, visit)
	}
	s.picker.cluster.Routes.EachMatch(s.function, locs, s.node, visit)
}

// lacks reports whether no offer in the scope has shard and all of locs.
func (s shardScope) lacks(locs []string, shard string) bool {
	found := false
	s.eachMatch(append(slices.Clip(locs), shard), func(_, _ []string) bool {
		found = true
		return false
	})
	return !found
}

// withPrefix returns the locs with a prefix, possibly more than once, of the offers that have all of locs.
func (s shardScope) withPrefix(locs []string, prefix string) (found []string) {
	add := func(provided []string) {
		for _, loc := range provided {
			if strings.HasPrefix(loc, prefix) {
				found = append(found, loc)
			}
		}
	}
	s.eachMatch(locs, func(offered, resources []string) bool {
		add(offered)
		add(resources)
		return true
	})
	return found
}
