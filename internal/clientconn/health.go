package clientconn

import (
	"errors"
	"sync/atomic"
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

// hedgeDelay is the time from the first ping without a response until idempotent requests are hedged. It is the longest
// that another node takes to notice the silence. Any sooner, that node might forward them to the silent one.
const hedgeDelay = 4100 * time.Millisecond

// errSilent reports that a link was abandoned although its node may recover.
var errSilent = errors.New("node unresponsive with calls pending")

// errLeaving reports that a link takes no new calls.
var errLeaving = errors.New("node is not accepting new requests")

// serve monitors l until it cannot take new calls, and returns the reason. If the node drains or
// goes silent, the link stays open for pending responses.
func (c *Conn) serve(l *link.Link) error {
	c.hasConnected.Store(true)
	c.mu.Lock()
	cl := c.links[l]
	c.mu.Unlock()
	if cl == nil {
		return l.Err()
	}
	for {
		if err := await(cl, cl.activity.resumed); err != nil {
			return err
		}
		if interval := c.options.probeInterval(); interval > 0 {
			if err := cl.probeWhileActive(interval); err != nil {
				return err
			}
		}
	}
}

// probeWhileActive probes the link until no response is expected, and then returns nil.
func (cl *clientLink) probeWhileActive(interval time.Duration) error {
	timer := time.NewTimer(interval - time.Since(cl.dialedAt)%interval) // as if the probes had never paused
	defer timer.Stop()
	silent := 0
	lastReceived := cl.Link.LastReceived()
	for {
		if err := await(cl, timer.C); err != nil {
			return err
		}
		timer.Reset(interval)
		if now := cl.Link.LastReceived(); now != lastReceived {
			silent = 0
			lastReceived = now
			cl.missed.Store(false)
			continue
		}
		if silent == 0 && cl.Pending() == 0 && !cl.missed.Load() {
			if cl.activity.pause() {
				return nil
			}
			continue
		}
		cl.Link.Ping()
		silent++
		if silent > maxSilentProbes {
			cl.abandon()
			cl.conn.goroutines.Go(func() { cl.hedgeWhileSilent(hedgeDelay - maxSilentProbes*interval) })
			return errSilent
		}
	}
}

// await waits for event. It fails if the link cannot take new calls any more.
func await[T any](cl *clientLink, event <-chan T) error {
	select {
	case <-cl.ended:
		return cl.err
	case <-cl.leaving:
		return errLeaving
	case <-event:
		return nil
	}
}

// activity counts the calls on a link, so that an idle link needs no probe timer.
type activity struct {
	calls   atomic.Int32
	probing atomic.Bool   // set by the call that signals resumed
	resumed chan struct{} // capacity 1
}

// begin counts a call, and resumes the probes if they are paused.
func (a *activity) begin() {
	a.calls.Add(1)
	if !a.probing.Load() && a.probing.CompareAndSwap(false, true) {
		a.resumed <- struct{}{}
	}
}

func (a *activity) end() { a.calls.Add(-1) }

// pause reports whether the probes may stop until resumed is signaled.
func (a *activity) pause() bool {
	a.probing.Store(false)
	// A call that has just begun may have found probing still set.
	return a.calls.Load() == 0 || !a.probing.CompareAndSwap(false, true)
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
