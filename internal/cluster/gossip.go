package cluster

import (
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// The gossip machine, a gossip.Machine, decides which nodes are members and in which
// state they are. This file connects it to the links and to the clock. The machine gets
// all events under the cluster's mu. What it asks for, such as messages and dials, is
// done afterwards, without a lock.

// changeDelay is the time for which changes of the node's functions are collected. So if
// an application registers a hundred functions in a row, other nodes are told once.
const changeDelay = time.Millisecond

// Start makes the node a member of a cluster in which it knows only itself. The node's
// URLs must be settled.
func (c *Cluster) Start(network Network) {
	c.network = network
	node := c.node
	urls := node.AdvertisedURLs()
	_ = c.offers.Registry.TakeDelta() // before the catalog is made: what changes meanwhile is told again
	catalog := c.offers.Catalog()
	metadata, err := wire.AppendCatalog(nil, catalog)
	if err != nil {
		node.Log.Error("the list of the node's functions can't be encoded: other nodes do not learn of them", "err", err)
		catalog, metadata = emptyCatalog, emptyMetadata
	}
	c.mu.Lock()
	c.epoch = time.Now()
	c.resources, c.catalogBytes, c.dirty = catalog.Resources, len(metadata), true // dirty, because functions may have been registered meanwhile
	c.machine = gossip.New(0, gossip.Config{
		ID: node.ID, Name: node.Name(), URLs: urls, Incarnation: node.Started.UnixMilli(), Metadata: string(metadata),
		Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
	})
	c.timer = time.AfterFunc(minTimerDelay, c.onTimer)
	c.mu.Unlock()
}

var (
	emptyCatalog  = &wire.Catalog{}
	emptyMetadata = func() []byte {
		metadata, err := wire.AppendCatalog(nil, emptyCatalog)
		if err != nil {
			panic(err) // an empty catalog has nothing that could be wrong
		}
		return metadata
	}()
)

// minTimerDelay is when the timer is due if there is something to do now. It is not 0 because of the tests: in the fake
// time of Go 1.26 such timers fire in the goroutines that set them, and two at a time crash the race detector.
const minTimerDelay = time.Nanosecond

// onTimer is called by the timer, when the machine or a change of the node's functions is
// due.
func (c *Cluster) onTimer() {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.timerCalls.Add(1) // under mu, before closed is set
	tickDue := c.machine.NextTick() <= time.Since(c.epoch)
	c.mu.Unlock()
	defer c.timerCalls.Done()
	if tickDue { // only then: news that is merely passed on must not wait
		yield()
	}
	c.prepareSnapshot()
	load := c.node.Local.InFlight()
	c.step(func(m *gossip.Machine, now time.Duration) {
		for _, peer := range c.members {
			if l := peer.gossipLink; l != nil {
				m.MarkActive(peer.ID, l.Peer.Link.LastReceived().Sub(c.epoch))
			}
		}
		m.SetLoad(uint64(max(load, 0)))
		if c.dirty {
			c.announce(m, now)
		}
		m.Advance(now)
	})
}

// yield lets the goroutines run that are ready to run, above all those that read links.
// Go's scheduler runs the function of a timer before them. So in a process that has more
// work than its cores can do, the timer is on time while the readers are seconds late:
// the machine would take nodes for silent whose messages this process has not read yet.
// After two or three yields, the function of the timer is as late as the readers. The
// machine notices that, and doubts itself instead of the other nodes.
func yield() {
	for range 3 {
		runtime.Gosched()
	}
}

// step gives the machine an event, and does what the machine asks for.
func (c *Cluster) step(event func(m *gossip.Machine, now time.Duration)) {
	c.mu.Lock()
	fx := c.stepLocked(event)
	c.mu.Unlock()
	c.apply(fx)
}

// effects are the work that follows from a step of the machine. It waits until mu is
// free, because it may take other locks, or write to sockets or to a log.
type effects struct {
	sends   []gossipSend
	dials   []gossip.Dial
	retired []*Link  // links to give up
	aborted []*Link  // links to cut at once
	died    []string // ids of nodes that died
	left    []string // ids of nodes that drain
	logs    []func() // lines to log
}

// add appends the effects of another step.
func (fx *effects) add(more effects) {
	fx.sends = append(fx.sends, more.sends...)
	fx.dials = append(fx.dials, more.dials...)
	fx.retired = append(fx.retired, more.retired...)
	fx.aborted = append(fx.aborted, more.aborted...)
	fx.died = append(fx.died, more.died...)
	fx.left = append(fx.left, more.left...)
	fx.logs = append(fx.logs, more.logs...)
}

// gossipSend is a message to send on a link.
type gossipSend struct {
	link   *Link
	gossip *wire.Gossip
}

// stepLocked gives the machine an event, and returns the work that follows from it. mu is
// held.
func (c *Cluster) stepLocked(event func(m *gossip.Machine, now time.Duration)) (fx effects) {
	if c.machine == nil {
		return fx
	}
	now := time.Since(c.epoch)
	event(c.machine, now)
	out := c.machine.TakeOutput()
	for _, e := range out.Events {
		c.handleEvent(e, &fx)
	}
	if len(out.Events) > 0 {
		c.updateReferrals()
	}
	for _, w := range out.Warnings {
		c.logWarning(w)
	}
	for _, id := range out.Silent {
		c.markSilent(id, &fx)
	}
	for _, id := range out.Unused {
		c.retireUnused(id, &fx)
	}
	for _, send := range out.Sends {
		if m := c.members[send.To]; m != nil {
			if l := m.gossipLink; l != nil {
				fx.sends = append(fx.sends, gossipSend{l, send.Gossip})
			}
		}
	}
	fx.dials = out.Dials
	fx.logs, c.pendingLogs = c.pendingLogs, nil
	c.schedule()
	return fx
}

// schedule sets the timer to the time at which the machine, or a change of the node's
// functions, is due. mu is held.
func (c *Cluster) schedule() {
	wait := c.machine.NextDeadline() - time.Since(c.epoch)
	if c.dirty {
		wait = min(wait, changeDelay)
	}
	c.timer.Reset(max(wait, minTimerDelay))
}

// apply does the work that follows from a step. mu is not held.
func (c *Cluster) apply(fx effects) {
	for _, send := range fx.sends {
		send.link.sendGossip(send.gossip)
	}
	for _, d := range fx.dials {
		c.dial(d)
	}
	for _, l := range fx.aborted {
		l.session.Abort(errNodeDied)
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
	for _, log := range fx.logs {
		log()
	}
}

// maxLargeGossip bounds the large gossip messages, with catalogs of thousands of
// functions, that wait for room on one link. Further ones are dropped; the other node
// asks for them again.
const maxLargeGossip = 16

// sendGossip sends gossip on the link. A small message overtakes large ones, and must
// find room in the link's queue at once. A large message waits for room in a goroutine.
func (l *Link) sendGossip(g *wire.Gossip) {
	f := l.Peer.NewFrame()
	if err := f.Gossip(g); err != nil {
		l.cluster.node.Log.Error("gossip can't be written", "err", err)
		l.Peer.Recycle(f)
		return
	}
	c, size := l.cluster, f.Size()
	if size <= link.LargeMessage {
		c.node.Counters.Add(observe.GossipBytesOut, int64(size))
		l.Peer.TrySendFrame(f)
		l.Peer.Recycle(f)
		return
	}
	if l.largeGossip.Add(1) > maxLargeGossip {
		l.largeGossip.Add(-1)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.node.Counters.Add(observe.GossipBytesOut, int64(size))
	c.goroutines.Go(func() {
		defer l.largeGossip.Add(-1)
		_ = l.Peer.Write(context.Background(), f, nil) // if the link has ended, its reader notices
	})
}

// maxEarlyGossip bounds the gossip that is kept while this end has not joined yet: no more can
// come in one round trip.
const maxEarlyGossip = 8

// Gossip implements [rpc.Owner].
func (l *Link) Gossip(g *wire.Gossip, size int) {
	c := l.cluster
	c.node.Counters.Add(observe.GossipBytesIn, int64(size))
	c.mu.Lock()
	if l.member == nil { // this end has yet to join
		if len(l.earlyGossip) < maxEarlyGossip && l.Peer.RemoteHello().Node != "" {
			l.earlyGossip = append(l.earlyGossip, g)
		}
		c.mu.Unlock()
		return
	}
	var fx effects
	if !l.removed { // a link that is given up still brings the gossip that was on its way
		if !l.gossiped {
			l.gossiped = true
			fx = c.reselectLink(l.member, gossip.Lost)
		}
		fx.add(c.stepLocked(func(m *gossip.Machine, now time.Duration) {
			m.MarkActive(l.member.ID, now)
			m.Receive(now, l.member.ID, g)
		}))
	}
	c.mu.Unlock()
	c.apply(fx)
}

// markSilent marks the links to a node as silent, so that calls avoid them. The links stay
// open, and are used again if something comes on them. Calls that already wait on them go
// on waiting, until the node is found dead. mu is held.
func (c *Cluster) markSilent(id string, fx *effects) {
	m := c.members[id]
	if m == nil {
		return
	}
	m.gossipLink = nil
	for _, l := range m.links {
		l.silent = true
		l.Peer.MarkSilent()
	}
	fx.retired = append(fx.retired, m.chooseBest(c.node.ID)...)
	if m.state == gossip.Dead {
		fx.aborted = append(fx.aborted, m.links...)
	}
}

// ActivityResumed implements [rpc.Owner]: something was heard on a link that had been silent.
func (l *Link) ActivityResumed() {
	c := l.cluster
	c.mu.Lock()
	var fx effects
	if m := l.member; m != nil && !l.removed && l.silent {
		l.silent = false
		fx = c.reselectLink(m, gossip.Lost)
	}
	c.mu.Unlock()
	c.apply(fx)
}

// linkIdleTimeout is how long no call may have used a link before unused gives it up.
const linkIdleTimeout = time.Minute

// retireUnused gives up the link to a node that neither end needs for gossip, if no call has
// used it for idleLink. mu is held.
func (c *Cluster) retireUnused(id string, fx *effects) {
	m := c.members[id]
	if m == nil {
		return
	}
	l := m.best.Load()
	if l == nil {
		return
	}
	if used := l.uses.Load(); used != l.lastUses || l.session.PendingCalls() > 0 {
		l.lastUses, l.idleSince = used, time.Now()
		return
	}
	if time.Since(l.idleSince) < linkIdleTimeout {
		return
	}
	l.retired, l.retireReason = true, wire.GoawayUnused
	fx.retired = append(append(fx.retired, l), m.chooseBest(c.node.ID)...)
	now := time.Since(c.epoch)
	switch other := m.best.Load(); other {
	case m.gossipLink:
	case nil:
		m.gossipLink = nil
		c.machine.LinkDown(now, id, gossip.Closed)
	default:
		m.gossipLink = other
		c.machine.LinkUp(now, id)
	}
}

// Leave tells the other nodes that this one leaves, so that they send it no more
// calls.
func (c *Cluster) Leave() {
	c.step(func(m *gossip.Machine, now time.Duration) {
		if c.dirty {
			c.announce(m, now)
		}
		m.Leave(now)
	})
}

// Close ends everything that the cluster has started. No link can join afterwards.
func (c *Cluster) Close() {
	c.stopDialing()
	c.mu.Lock()
	c.closed = true
	c.machine = nil
	if c.timer != nil {
		c.timer.Stop()
	}
	c.closeWatchers()
	c.mu.Unlock()
	c.timerCalls.Wait()
	c.goroutines.Wait()
}

// OffersChanged notes that the functions or resources of this node have changed. The other
// nodes are told soon, in one message for all changes of the next changeDelay.
func (c *Cluster) OffersChanged() {
	c.Routes.LocalChanged() // a call that waits for a route may now run on this node
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine != nil && !c.dirty {
		c.dirty = true
		c.schedule()
	}
}

// smallDelta is a size in bytes. A change up to this size is sent as a change even if the
// whole catalog is hardly larger.
const smallDelta = 1 << 10

// prepareSnapshot encodes the node's catalog if the next change will need it. That takes long if there are
// thousands of functions, and so it is done without the lock.
func (c *Cluster) prepareSnapshot() {
	c.mu.Lock()
	due := c.dirty && c.snapshot == nil && c.machine != nil && c.machine.NeedsSnapshot("")
	c.mu.Unlock()
	if !due {
		return
	}
	metadata, err := wire.AppendCatalog(nil, c.offers.Catalog())
	if err != nil {
		return // announce says so
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.snapshot = metadata
}

// announce tells the machine what has changed of the node's offers. mu is held.
func (c *Cluster) announce(m *gossip.Machine, now time.Duration) {
	c.dirty = false
	change := c.offers.Registry.TakeDelta()
	if resources := c.offers.Resources(); !slices.Equal(resources, c.resources) {
		change.Resources, change.SetsResources, c.resources = resources, true, resources
	}
	if !change.SetsResources && len(change.Removed)+len(change.Added) == 0 {
		return
	}
	if c.snapshot != nil {
		m.SetSnapshot(string(c.snapshot))
		c.catalogBytes, c.snapshot = len(c.snapshot), nil
	}
	// A change that is larger than half of the catalog is not worth sending beside it.
	delta, err := wire.AppendDelta(nil, change)
	if err != nil || c.catalogBytes < 0 || len(delta) > c.catalogBytes/2 && len(delta) > smallDelta {
		delta = nil
	}
	var metadata []byte
	if delta == nil || m.NeedsSnapshot(string(delta)) {
		if metadata, err = wire.AppendCatalog(nil, c.offers.Catalog()); err != nil {
			c.deferLog(func() {
				c.node.Log.Error("the list of the node's functions can't be encoded: other nodes do not learn of the change", "err", err)
			})
			c.catalogBytes = -1
			return
		}
		c.catalogBytes = len(metadata)
	}
	m.UpdateMetadata(now, string(metadata), string(delta))
}
