package balancer

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
)

// A preferred target is overloaded if its latency exceeds both overloadLatency and overloadFactor times
// that of another target. A rejection for a limit doubles its apparent latency. It still gets one call in
// overloadSampling, and one whenever its estimates expire, because nothing else would reveal its recovery.
//
// Calls that hang yield no latency until they time out, if ever. So a target also counts as stalled once it
// has left calls unanswered for both minStall and overloadFactor times its own latency.
const (
	overloadFactor   = 4
	overloadLatency  = 10 * time.Millisecond
	overloadSampling = 32
	minStall         = time.Second
)

// choosePreferred picks a target that also has the preferred locs, unless another holds the command's
// inputs or the preferred one is overloaded, stalled or failing. It reports false if ordinary routing should
// decide: the command has a key, for example, or no preferred target is healthy.
func (p *Picker) choosePreferred(q *Query, tried []*route.Node) (cluster.Choice, bool) {
	if q.Key != 0 || q.Hops > 0 || q.node != "" {
		return cluster.Choice{}, false
	}
	if len(q.Holders) > 0 {
		held := q.Query
		held.RequireHolder = true
		if choice, miss := p.env.Cluster.Routes.Choose(&held, tried); miss == route.Found {
			return p.leaveBadHolder(choice, q, tried), true
		}
	}
	preferred := q.Query
	preferred.Locs = q.preferredLocs()
	preferred.Holders = nil
	choice, miss := p.env.Cluster.Routes.Choose(&preferred, tried)
	if miss != route.Found || !choice.Probe && !choice.Target.Healthy() {
		return cluster.Choice{}, false
	}
	choice.Preferred = true
	target := choice.Target
	broken := target.Health.Failing() || p.stalled(choice)
	if choice.Probe || !broken && target.Health.Latency() <= overloadLatency || rand.IntN(overloadSampling) == 0 {
		return choice, true
	}
	tried = append(slices.Clip(tried), target.Node)
	preferred.BestRank = !broken // an offer with other locs may be faster because it does other work
	if other, ok := p.chooseInstead(choice, preferred, tried, 0); ok {
		other.Preferred = true
		return other, true
	}
	elsewhere := q.Query
	elsewhere.BestRank = !broken
	elsewhere.Avoid = preferred.Locs // a zone fails as a whole, so its other targets make a poor comparison
	if other, ok := p.chooseInstead(choice, elsewhere, tried, 0); ok {
		return other, true
	}
	return choice, true
}

// transferPerByte is the assumed cost of moving an input to another node: 50 MB/s.
const transferPerByte = 20 * time.Nanosecond

// leaveBadHolder returns choice, or another target if choice holds the command's inputs but is overloaded or stalled by
// much more than it costs to move them.
func (p *Picker) leaveBadHolder(choice cluster.Choice, q *Query, tried []*route.Node) cluster.Choice {
	if len(q.Holders) == 0 || q.Key != 0 || q.Hops > 0 || choice.Probe {
		return choice
	}
	target := choice.Target
	i := slices.IndexFunc(q.Holders, func(h route.Holder) bool { return h.Node == target.Node.ID })
	if i < 0 || !p.stalled(choice) && target.Health.Latency() <= overloadLatency {
		return choice
	}
	elsewhere := q.Query
	elsewhere.Holders = nil
	elsewhere.BestRank = true
	transfer := time.Duration(q.Holders[i].Bytes) * transferPerByte
	if other, ok := p.chooseInstead(choice, elsewhere, append(slices.Clip(tried), target.Node), transfer); ok {
		return other
	}
	return choice
}

// chooseInstead picks a target for q, and reports whether it does clearly better than the preferred one, although its
// call takes an extra delay.
func (p *Picker) chooseInstead(preferred cluster.Choice, q route.Query, tried []*route.Node, delay time.Duration) (cluster.Choice, bool) {
	q.DryRun = true // most of these choices are dropped
	choice, miss := p.env.Cluster.Routes.Choose(&q, tried)
	if miss != route.Found {
		return cluster.Choice{}, false
	}
	target, other := preferred.Target, choice.Target
	stalled := p.stalled(preferred) && p.unansweredFor(preferred) > overloadFactor*delay && other.Node.InFlight() < target.Node.InFlight()
	latency := cmp.Or(other.Health.Latency(), p.unansweredFor(choice)) // the latter is a lower bound
	overloaded := target.Health.Latency() > max(overloadLatency, overloadFactor*(latency+delay))
	better := target.IsOutlier(other) || (stalled || overloaded) && !other.IsOutlier(target)
	if better && (choice.Probe || other.Healthy()) && !p.stalled(choice) && !p.env.Cluster.Routes.Expired(target, other) {
		return choice, true
	}
	choice.Release(p.env.Node.Clock())
	return cluster.Choice{}, false
}

// stalled reports whether the chosen target has stopped finishing calls.
func (p *Picker) stalled(choice cluster.Choice) bool {
	return p.unansweredFor(choice) > max(minStall, overloadFactor*choice.Target.Health.Latency())
}

// unansweredFor returns how long the chosen target has had calls with preferred locs or large inputs without finishing any.
func (p *Picker) unansweredFor(choice cluster.Choice) time.Duration {
	v, _ := p.unanswered.Load(choice.Target)
	if since, ok := v.(int64); ok {
		return time.Duration(p.env.Node.Clock() - since)
	}
	return 0
}
