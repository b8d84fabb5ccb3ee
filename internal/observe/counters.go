package observe

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Counter names one of a node's counters.
type Counter int

// All counters but Queued only grow.
const (
	Queued Counter = iota // calls that are waiting for a slot
	Retries
	Hedges
	Recomputations
	Fallbacks        // failed optional commands
	MissingShards    // shards that a wildcard fan-out could not call
	MemoryRejections // requests, connections and results that did not fit the hard memory limit
	Reconnects
	GossipBytesIn
	GossipBytesOut
	numCounters
)

// Counters holds a node's counters. The zero value is ready, and safe for concurrent use.
type Counters struct {
	values [numCounters]atomic.Int64

	mu         sync.Mutex
	rejections map[string]int64 // by limit or reason
}

// Add adds n to a counter.
func (c *Counters) Add(counter Counter, n int64) { c.values[counter].Add(n) }

// Load returns the value of a counter.
func (c *Counters) Load(counter Counter) int64 { return c.values[counter].Load() }

// AddRejection counts a rejected request, command or link.
func (c *Counters) AddRejection(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rejections == nil {
		c.rejections = make(map[string]int64)
	}
	c.rejections[reason]++
}

// Rejections returns a copy of the rejection counts by reason, or nil if there were none.
func (c *Counters) Rejections() map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.rejections)
}
