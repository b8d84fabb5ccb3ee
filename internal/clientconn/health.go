package clientconn

import (
	"errors"
	"time"

	"github.com/mpreg/mpreg/internal/link"
)

// While calls are pending, a client probes its link periodically and pings the node if nothing has
// arrived. After maxSilentProbes silent probes (about 3 s, as between nodes) it moves new calls to
// another link. It counts probes instead of time because its own process may have been paused.
const (
	maxProbeInterval = 750 * time.Millisecond
	maxSilentProbes  = 3
)

// errSilent reports that a link was abandoned although its node may recover.
var errSilent = errors.New("node unresponsive with calls pending")

// serve monitors l until it cannot take new calls, and returns the reason. If the node drains or
// goes silent, the link stays open for pending responses.
func (c *Conn) serve(l *link.Link) error {
	c.mu.Lock()
	cl := c.links[l]
	c.mu.Unlock()
	if cl == nil {
		return l.Err()
	}
	var probe <-chan time.Time // nil if pings are disabled
	if interval := c.options.probeInterval(); interval > 0 {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		probe = ticker.C
	}
	silent, lastReceived := 0, l.LastReceived()
	for {
		select {
		case <-cl.ended:
			return cl.err
		case <-cl.leaving:
			return errors.New("node is not accepting new requests")
		case <-probe:
		}
		if now := l.LastReceived(); now != lastReceived {
			silent, lastReceived = 0, now
			cl.missed.Store(false)
			continue
		}
		if silent == 0 && cl.Pending() == 0 && !cl.missed.Load() {
			continue // no response is expected
		}
		l.Ping()
		if silent++; silent > maxSilentProbes {
			cl.abandon()
			return errSilent
		}
	}
}

// probeInterval returns the time between probes, or 0 if pings are disabled.
func (o *Options) probeInterval() time.Duration {
	switch {
	case o.PingInterval < 0:
		return 0
	case o.PingInterval > 0:
		return min(o.PingInterval, maxProbeInterval)
	}
	return maxProbeInterval
}
