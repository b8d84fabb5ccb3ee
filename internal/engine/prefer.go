package engine

import (
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
)

// A preferred place is left for another one if its calls take patience times as long, and at least
// overloadedFrom. A refusal for a limit doubles what its calls seem to take. One call in so many goes
// there all the same: nothing else shows that the place has room again.
const (
	patience       = 4
	overloadedFrom = 10 * time.Millisecond
	stillPreferred = 32
)

// chooseNear picks a place that has the preferred locs, too. It reports false if there is none, if a
// key or the inputs of the command decide, or if the place is overloaded.
func (eng *Engine) chooseNear(q *Query, tried []*route.Node) (cluster.Choice, bool) {
	if q.Key != 0 || q.Hops > 0 || q.Node != "" {
		return cluster.Choice{}, false
	}
	if len(q.Holders) > 0 {
		held := q.Query
		held.RequireHolder = true
		if f, miss := eng.cluster.Routes.Choose(&held, tried); miss == route.Found {
			return f, true
		}
	}
	near := q.Query
	near.Locs, near.Holders = wantedLocs(q), nil
	f, miss := eng.cluster.Routes.Choose(&near, tried)
	if miss != route.Found {
		return cluster.Choice{}, false
	}
	if !f.Probe && !f.Target.Healthy() {
		return cluster.Choice{}, false
	}
	if took := f.Target.Health.Latency(); took > overloadedFrom && rand.IntN(stillPreferred) > 0 {
		other, miss := eng.cluster.Routes.Choose(&q.Query, tried)
		if miss == route.Found && other.Target != f.Target && other.Target.Healthy() && took > patience*other.Target.Health.Latency() {
			f.Release(eng.Self.Clock())
			return other, true
		}
		other.Release(eng.Self.Clock())
	}
	f.Preferred = true
	return f, true
}

// wantedLocs returns the locs of the query and those that it prefers.
func wantedLocs(q *Query) []string { return Exactly(q.Near, q.Locs) }
