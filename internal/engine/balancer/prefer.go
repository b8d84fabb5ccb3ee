package balancer

import (
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
)

// choosePreferred favors a target that also has the preferred locs, unless another holds the command's inputs; see
// [route.Table.Prefer]. It reports false if ordinary routing should decide, as it does for a command with a key.
func (p *Picker) choosePreferred(q *Query, tried []*route.Node) (cluster.Choice, bool) {
	if q.Key != 0 || q.Hops > 0 || q.node != "" {
		return cluster.Choice{}, false
	}
	routes := p.cluster.Routes
	if len(q.Holders) > 0 {
		held := q.Query
		held.RequireHolder = true
		if choice, miss := routes.Choose(&held, tried); miss == route.Found && choice.Usable() {
			return choice, true
		}
	}
	preferred := q.Query
	preferred.Locs = q.preferredLocs()
	preferred.Holders = nil
	choice, miss := routes.Choose(&preferred, tried)
	if miss != route.Found {
		return cluster.Choice{}, false
	}
	choice.Preferred = true
	if choice.NeedsComparison() {
		choice = p.challenge(choice, q, preferred.Locs, tried)
	}
	return choice, true
}

// challenge compares the choice of a target with the preferred locs with one that lacks them. A standby may be faster because it
// does other work, so it is considered only if the preferred target fails.
func (p *Picker) challenge(choice cluster.Choice, q *Query, preferred []string, tried []*route.Node) cluster.Choice {
	routes := p.cluster.Routes
	var buf [route.MaxAttempts]*route.Node
	tried = append(append(buf[:0], tried...), choice.Target.Node)
	elsewhere := q.Query
	elsewhere.Holders = nil
	elsewhere.BestRank = true
	if !choice.Sole {
		elsewhere.Avoid = preferred // a zone fails as a whole
	}
	other, miss := routes.Choose(&elsewhere, tried)
	hasEqual := miss == route.Found && !other.NeedsStandby(p.clock)
	failing := !choice.Usable() || choice.Target.Failing()
	standby := !hasEqual && failing && (choice.Target.IsDown(p.clock) || p.prefersRegistration(choice, q, preferred))
	if standby {
		elsewhere.BestRank = false
		other, _ = routes.Choose(&elsewhere, tried)
	}
	choice = routes.Prefer(choice, other)
	choice.Sole = choice.Sole && other.Target == nil
	choice.Standby = standby
	return choice
}

// prefersRegistration reports whether the caller prefers a loc of the chosen registration, and not only a resource of its
// node. Such a caller has accepted registrations with other locs, so even the function's errors may select one.
func (p *Picker) prefersRegistration(choice cluster.Choice, q *Query, preferred []string) bool {
	locs, _ := p.cluster.Routes.OfferOf(choice.Target.Node, q.Function, preferred)
	if choice.Target.Local != nil {
		locs = registry.OfferOf(choice.Target).Locs
	}
	return registry.ContainsAll(locs, q.prefer)
}
