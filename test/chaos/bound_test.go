package chaos_test

import (
	"slices"
	"time"
)

// The waits that the manual documents.
const (
	detection       = 8 * time.Second        // until a silent node is declared dead
	oneWayDetection = 10 * time.Second       // until a node gives up a connection on which only its peer can send
	keepalive       = 25 * time.Second       // until a client gives up a silent connection
	dialStagger     = 250 * time.Millisecond // until a call is relayed, or a client dials its next URL
	capacityPoll    = 2 * time.Second        // until a command that was rejected for load is retried
)

// Round trips. A connection takes three: TCP, the websocket upgrade and HELLO.
const (
	connectTrips = 3
	hopTrips     = connectTrips + 2 // a call or a fetch that is relayed, or needs a new connection
)

// joinTime is how long a new node may take to exchange catalogs with all others.
func (d *deployment) joinTime() time.Duration { return 2*time.Second + d.trips(4*hopTrips) }

// transfer returns how long it takes to send bytes, at 64 KiB per round trip.
func (d *deployment) transfer(bytes int) time.Duration { return d.trips(bytes / (32 << 10)) }

// callTime returns the limit for one call of a command: its work, and a hop for itself, for each input
// and for each nested call.
func (d *deployment) callTime(g *graph, i int) time.Duration {
	c := &g.commands[i]
	hops := 1 + len(c.inputs)
	if c.work.Via != "" {
		hops++
	}
	if c.work.Deeper != "" {
		hops++
	}
	hop := d.trips(hopTrips)
	if d.hidden > 0 || d.class.cuts() {
		hop += dialStagger
	}
	bytes := c.work.Size * (g.width(i) + c.work.Items)
	for _, in := range c.inputs {
		bytes += g.commands[in.from].work.Size * g.width(in.from)
	}
	work := c.work.Takes + c.work.Inner
	if c.function.merges { // its items take as long again, and each may have to be fetched
		work += c.work.Takes
		hops += g.width(max(i-1, 0))
	}
	return work + time.Duration(hops)*hop + d.transfer(bytes)
}

// healthyTime returns the limit for a request in a healthy cluster: its longest path, or the sum of its
// calls if a limit may serialize them.
func (d *deployment) healthyTime(g *graph) time.Duration {
	var sum time.Duration
	ends := make([]time.Duration, len(g.commands))
	for i, c := range g.commands {
		for _, in := range c.inputs {
			ends[i] = max(ends[i], ends[in.from])
		}
		ends[i] += d.callTime(g, i)
		sum += time.Duration(g.width(i)) * d.callTime(g, i)
	}
	entry := d.trips(hopTrips) + dialStagger
	switch {
	case d.limitedCalls(g) > 0:
		return entry + sum + capacityPoll
	case d.parallel > 0:
		return entry + sum
	}
	return entry + slices.Max(ends)
}

// limitedCalls returns how often a request calls the function with the concurrency limit.
func (d *deployment) limitedCalls(g *graph) (n int) {
	for i, c := range g.commands {
		if c.function == d.limited {
			n += g.width(i)
		}
	}
	return n
}

// faultTime returns how much a fault may add to a request that otherwise takes up to healthy.
func (d *deployment) faultTime(healthy time.Duration) time.Duration {
	switch d.class {
	case restarts, scaling, moves:
		return d.joinTime()
	case oneKill, workerKill:
		return healthy // everything may have to run again
	case oneFreeze, oneCut:
		return healthy + detection
	case oneWayCut, oneStuck:
		return healthy + oneWayDetection
	}
	return 0
}

// bound returns how long a probe may take. others are the probes that competed with it for the limited function.
func (d *deployment) bound(p *probe, tl *timeline, others []*probe) time.Duration {
	healthy := d.healthyTime(p.graph)
	bound := healthy
	for _, other := range others {
		bound += d.healthyTime(other.graph)
	}
	unnoticed := detection // how long before the probe a fault may have begun
	if d.class == oneWayCut || d.class == oneStuck {
		unnoticed = oneWayDetection
	}
	if tl.eventful(p.at-unnoticed, p.end()) {
		bound += d.faultTime(healthy)
	}
	if d.class == oneFreeze && slices.Contains(p.nodes, d.victims[0]) {
		bound += keepalive
	}
	return bound
}

// deadline returns a call's timeout. It is well above the bound, so that a failure shows how late a call
// was, unless the call may hang.
func (d *deployment) deadline(c *call) time.Duration {
	healthy := d.healthyTime(c.graph)
	if slices.ContainsFunc(c.graph.commands, func(c command) bool { return c.function == d.hanging }) {
		return healthy
	}
	return healthy + d.faultTime(healthy) + 2*time.Minute
}

// width returns how many calls a command makes.
func (g *graph) width(i int) int {
	switch c := &g.commands[i]; {
	case c.shards != nil:
		return len(c.shards)
	case !c.maps():
		return 1
	case g.commands[c.inputs[0].from].function.streams:
		return g.commands[c.inputs[0].from].work.Items
	default:
		return g.width(c.inputs[0].from)
	}
}
