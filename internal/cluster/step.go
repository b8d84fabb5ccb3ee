package cluster

import (
	"runtime"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// A step feeds one event to the gossip machine: a message, a tick, a dial result or a change of a link. Under the lock,
// the step applies the machine's output to all parts. Whatever may block or call back into the cluster is collected as
// effects, which the caller applies after it has released the lock.

// step feeds an event to the gossip machine and applies the effects. event runs with memberTable.mu held.
func (c *Cluster) step(event func(m *gossip.Machine, now time.Duration)) {
	c.table.mu.Lock()
	fx := c.stepLocked(event)
	c.table.mu.Unlock()
	c.apply(fx)
}

// stepLocked feeds an event to the gossip machine and returns the effects, which the caller must apply after unlocking.
// event is not called before Start or after Close. memberTable.mu must be held.
func (c *Cluster) stepLocked(event func(m *gossip.Machine, now time.Duration)) (fx effects) {
	if c.table.machine == nil {
		if c.table.closed {
			c.publishCondition() // links may still end after Close
		}
		return fx
	}
	now := time.Since(c.table.epoch)
	c.Readiness.invalidate()
	event(c.table.machine, now)
	c.Readiness.advanceExchange(now)
	out := c.table.machine.TakeOutput()
	for _, e := range out.Events {
		c.handleEvent(e, &fx)
	}
	for _, id := range out.Merged {
		if m := c.table.members[id]; m != nil {
			info, _ := c.table.machine.Member(id)
			c.catalogs.shareMerged(m, info)
		}
	}
	if len(out.Events) > 0 {
		c.Readiness.catalogsChanged()
		c.referrals.update()
		c.condition.countMembers()
	}
	for _, w := range out.Warnings {
		c.logWarning(w)
	}
	for _, id := range out.Silent {
		c.markSilent(id, &fx)
	}
	for _, id := range out.Unused {
		c.table.retireUnused(id, &fx)
	}
	for _, send := range out.Sends {
		if m := c.table.members[send.To]; m != nil {
			if l := m.gossipLink; l != nil {
				fx.sends = append(fx.sends, gossipSend{l, send.Gossip})
			}
		}
	}
	fx.stalled = c.condition.setStalling(c.table.machine.Stalling(now))
	c.publishCondition()
	fx.dials = out.Dials
	fx.logs = c.logs.take()
	c.schedule()
	return fx
}

// schedule sets the timer to the machine's next deadline or the next announcement. memberTable.mu must be held.
func (c *Cluster) schedule() {
	wait := c.table.machine.NextDeadline() - time.Since(c.table.epoch)
	if c.announcer.dirty {
		wait = min(wait, changeDelay)
	}
	c.timer.Reset(max(wait, minTimerDelay))
}

// minTimerDelay is the delay for work that is already due. It is not zero because under
// testing/synctest in Go 1.26 such timers fire in the goroutine that sets them, and two at once
// crash the race detector.
const minTimerDelay = time.Nanosecond

// onTimer runs when the gossip machine or an announcement is due.
func (c *Cluster) onTimer() {
	c.table.mu.Lock()
	if c.table.closed {
		c.table.mu.Unlock()
		return
	}
	c.timerCalls.Add(1) // under mu, so that it precedes the Wait in Close
	tickDue := c.table.machine.NextTick() <= time.Since(c.table.epoch)
	c.table.mu.Unlock()
	defer c.timerCalls.Done()
	if tickDue { // do not delay updates that are only being forwarded
		yield()
	}
	load := c.node.Local.InFlight()
	ticked := false // unlike tickDue, it is true for only one of several concurrent calls
	c.step(func(m *gossip.Machine, now time.Duration) {
		ticked = m.NextTick() <= now
		for _, peer := range c.table.members {
			if l := peer.gossipLink; l != nil {
				m.MarkActive(peer.ID, l.Peer.Link.LastFromPeer().Sub(c.table.epoch))
			}
		}
		m.SetLoad(uint64(max(load, 0)))
		c.announcer.flush(m, now)
		m.Advance(now)
	})
	if ticked {
		c.checkCutLinks()
	}
}

// yield lets runnable goroutines go first, above all the links' read loops.
//
// The Go scheduler favors timer functions. In an overloaded process the timer would fire on time
// while the readers are seconds behind, and the machine would suspect nodes whose messages are
// merely unread. After a few yields the timer is as late as the readers, so the machine detects the
// local delay and does not blame its peers.
func yield() {
	for range 3 {
		runtime.Gosched()
	}
}

// effects is the work that results from a step. It runs after memberTable.mu is released, because it
// may take other locks or do I/O.
type effects struct {
	sends   []gossipSend
	dials   []gossip.Dial
	retired []*Link  // links on which to send a GOAWAY
	aborted []*Link  // silent links to dead members
	died    []string // IDs of dead nodes
	left    []string // IDs of draining nodes
	logs    []func()

	joined  bool // call Network.NodeJoined
	stalled bool // call Network.Stalled
}

type gossipSend struct {
	link   *Link
	gossip *wire.Gossip
}

func (fx *effects) add(more effects) {
	fx.sends = append(fx.sends, more.sends...)
	fx.dials = append(fx.dials, more.dials...)
	fx.retired = append(fx.retired, more.retired...)
	fx.aborted = append(fx.aborted, more.aborted...)
	fx.died = append(fx.died, more.died...)
	fx.left = append(fx.left, more.left...)
	fx.logs = append(fx.logs, more.logs...)
	fx.joined = fx.joined || more.joined
	fx.stalled = fx.stalled || more.stalled
}

// apply performs the effects of a step. memberTable.mu must not be held.
func (c *Cluster) apply(fx effects) {
	for _, send := range fx.sends {
		c.sendGossip(send.link, send.gossip)
	}
	for _, d := range fx.dials {
		c.dialer.dial(d)
	}
	for _, l := range fx.aborted {
		c.abortDead(l)
	}
	for _, id := range fx.died {
		c.results.NodeDied(id)
	}
	for _, id := range fx.left {
		c.results.NodeLeft(id)
	}
	for _, l := range fx.retired {
		l.session.Retire(l.retireReason, goawayMessages[l.retireReason])
	}
	if fx.joined {
		c.network.NodeJoined()
	}
	if fx.stalled {
		c.node.Log.Warn("node keeps pausing; asking its clients to move")
		c.network.Stalled()
	}
	for _, log := range fx.logs {
		log()
	}
}

// A logQueue holds the log calls of the current step until the lock is released. It is guarded by memberTable.mu.
type logQueue struct{ pending []func() }

func (q *logQueue) add(log func()) { q.pending = append(q.pending, log) }

// take removes and returns the queued calls.
func (q *logQueue) take() []func() {
	pending := q.pending
	q.pending = nil
	return pending
}
