package balancer

import (
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
)

// This file routes calls that have preferred locs, such as the caller's zone. Unlike a required loc, a preferred loc
// may be given up: a target without it gets the call if no target has it, or if the preferred target does badly.
// [route.Table.Prefer] decides between the two targets, and this file finds them.

// choosePreferred returns the target for a query with preferred locs. It reports false if ordinary routing should
// decide, because no target that the caller may use has all of those locs, or because the call has a key, was forwarded or
// names a node.
func (p *Picker) choosePreferred(q *Query, tried []*route.Node) (cluster.Choice, bool) {
	if q.Key != 0 || q.Hops > 0 || q.node != "" {
		return cluster.Choice{}, false
	}
	routes := p.cluster.Routes
	// A usable node that holds the call's large inputs takes precedence over the preferred locs.
	if len(q.Holders) > 0 {
		held := q.Query
		held.RequireHolder = true
		if choice, miss := routes.Choose(&held, tried); miss == route.Found && choice.Usable() && !choice.Forbidden {
			return choice, true
		}
	}
	preferred := q.Query
	preferred.Locs = q.preferredLocs()
	preferred.Holders = nil
	choice, miss := routes.Choose(&preferred, tried)
	if miss != route.Found || choice.Forbidden {
		return cluster.Choice{}, false
	}
	if choice.Surplus { // a weight outranks a preference, or a node that is alone in its zone would get all calls from there
		other, miss := routes.Choose(&q.Query, tried)
		if miss == route.Found && other.Usable() && !other.Forbidden && other.Target.Node != choice.Target.Node {
			return other, true
		}
	}
	choice.Preferred = true
	if choice.NeedsComparison() {
		choice = p.compareWithOthers(choice, q, preferred.Locs, tried)
	}
	return choice, true
}

// compareWithOthers decides between choice, whose target has the preferred locs, and a target on another node.
// preferred lists both the required and the preferred locs.
//
// The other target normally has the best rank, which means the fewest locs beyond the required ones. A target with more
// locs is a standby. It may be faster only because it does different work, so it is considered only if the preferred
// target is failing, and no other target of the best rank is up.
func (p *Picker) compareWithOthers(choice cluster.Choice, q *Query, preferred []string, tried []*route.Node) cluster.Choice {
	routes := p.cluster.Routes
	var buf [route.MaxAttempts]*route.Node
	tried = append(append(buf[:0], tried...), choice.Target.Node)
	elsewhere := q.Query
	elsewhere.Holders = nil
	elsewhere.BestRank = true
	if !choice.Sole {
		// Skip the other preferred targets too, because a zone tends to fail as a whole.
		elsewhere.Avoid = preferred
	}
	other, miss := routes.Choose(&elsewhere, tried)
	hasBestRank := miss == route.Found && !other.NeedsStandby(p.clock)
	failing := !choice.Usable() || choice.Target.Failing()
	standby := false
	if failing && !hasBestRank {
		// Any caller can make a function return errors, so errors alone do not normally justify a standby.
		standby = choice.Target.IsDown(p.clock) || p.prefersRegistration(choice, q, preferred)
	}
	if standby {
		elsewhere.BestRank = false
		other, _ = routes.Choose(&elsewhere, tried)
	}
	if other.Forbidden {
		other = cluster.Choice{}
	}
	choice = routes.Prefer(choice, other)
	choice.Sole = choice.Sole && other.Target == nil
	choice.Standby = choice.Standby || standby
	return choice
}

// prefersRegistration reports whether all preferred locs belong to the chosen registration itself, such as a model
// version, and not just to its node, such as a zone. A caller that merely prefers a registration has accepted other
// registrations, so errors of the function are enough to send the call to a standby.
func (p *Picker) prefersRegistration(choice cluster.Choice, q *Query, preferred []string) bool {
	return registry.ContainsAll(p.locsOf(choice.Target, q.Function, preferred), q.prefer)
}
