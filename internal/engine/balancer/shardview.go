package balancer

import (
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/departure"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/wire"
)

// A shardView is what this node knows about the shards that a fan-out may name. It may leave out other locs.
type shardView struct {
	provided []string                       // sorted
	lost     map[string]departure.Departure // locs that a provider has taken with it
	isolated bool                           // this node may not know all members
	unsynced bool                           // the routing table may lack offers of live members
}

func (p *Picker) viewShards(node string, cmd *wire.Command, hasPattern bool) (view shardView) {
	scope := p.newShardScope(node, cmd)
	view.unsynced = scope.node != p.node.ID && !p.cluster.Readiness.HasAllCatalogs() // first, so that no catalog arrives unnoticed
	view.isolated = scope.node == "" && p.cluster.Condition().Isolated
	if hasPattern {
		view.provided = scope.withPrefix(commonPrefix(cmd.Options.FanOut))
	} else {
		view.provided = slices.DeleteFunc(slices.Clone(cmd.Options.FanOut), scope.lacks)
	}
	if hasPattern || len(view.provided) < len(cmd.Options.FanOut) {
		view.lost = p.cluster.MissingShards(cmd.Function, scope.node, cmd.Locs) // last, so that no loss goes unnoticed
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

// A shardScope is the offers that can run the calls of a fan-out.
type shardScope struct {
	picker  *Picker
	command *wire.Command
	node    string // ID of the only node that counts, if the request names one
}

func (p *Picker) newShardScope(node string, cmd *wire.Command) shardScope {
	if m := p.cluster.Find(node); node != "" && m != nil {
		node = m.ID
	}
	if node == p.node.Name() {
		node = p.node.ID
	}
	return shardScope{p, cmd, node}
}

// eachMatch visits the offers that have all of locs. If visit returns false, it skips the other local or remote ones.
func (s shardScope) eachMatch(locs []string, visit func(offered, resources []string) bool) {
	if s.node == "" || s.node == s.picker.node.ID {
		s.picker.offers.EachMatch(s.command.Function, locs, visit)
	}
	s.picker.cluster.Routes.EachMatch(s.command.Function, locs, s.node, visit)
}

// lacks reports whether no offer has a shard.
func (s shardScope) lacks(shard string) bool {
	found := false
	s.eachMatch(append(slices.Clip(s.command.Locs), shard), func(_, _ []string) bool {
		found = true
		return false
	})
	return !found
}

// withPrefix returns the provided locs that have a prefix, possibly more than once.
func (s shardScope) withPrefix(prefix string) (found []string) {
	add := func(locs []string) {
		for _, loc := range locs {
			if strings.HasPrefix(loc, prefix) {
				found = append(found, loc)
			}
		}
	}
	s.eachMatch(s.command.Locs, func(offered, resources []string) bool {
		add(offered)
		add(resources)
		return true
	})
	return found
}
