package engine

import (
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
)

// A preferred target is overloaded if its latency exceeds both overloadLatency and overloadFactor times
// that of another target. A rejection for a limit doubles its apparent latency. One in overloadSampling
// calls still goes there, because nothing else would reveal its recovery.
const (
	overloadFactor   = 4
	overloadLatency  = 10 * time.Millisecond
	overloadSampling = 32
)

// choosePreferred picks a target that also has the preferred locs, unless another holds the command's
// inputs or the preferred one is overloaded. It reports false if ordinary routing should decide: the
// command has a key, for example, or no preferred target is healthy.
func (eng *Engine) choosePreferred(q *query, tried []*route.Node) (cluster.Choice, bool) {
	if q.Key != 0 || q.Hops > 0 || q.node != "" {
		return cluster.Choice{}, false
	}
	if len(q.Holders) > 0 {
		held := q.Query
		held.RequireHolder = true
		if choice, miss := eng.cluster.Routes.Choose(&held, tried); miss == route.Found {
			return choice, true
		}
	}
	preferred := q.Query
	preferred.Locs, preferred.Holders = preferredLocs(q), nil
	choice, miss := eng.cluster.Routes.Choose(&preferred, tried)
	if miss != route.Found {
		return cluster.Choice{}, false
	}
	if !choice.Probe && !choice.Target.Healthy() {
		return cluster.Choice{}, false
	}
	if elapsed := choice.Target.Health.Latency(); elapsed > overloadLatency && rand.IntN(overloadSampling) > 0 {
		other, miss := eng.cluster.Routes.Choose(&q.Query, tried)
		if miss == route.Found && other.Target != choice.Target && other.Target.Healthy() && elapsed > overloadFactor*other.Target.Health.Latency() {
			choice.Release(eng.node.Clock())
			return other, true
		}
		other.Release(eng.node.Clock())
	}
	choice.Preferred = true
	return choice, true
}

// preferredLocs returns the query's required and preferred locs.
func preferredLocs(q *query) []string { return mergeLocs(q.prefer, q.Locs) }
