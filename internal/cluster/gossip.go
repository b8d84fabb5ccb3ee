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
	s := c.Self
	urls := s.AdvertisedURLs()
	_ = c.Own.Registry.TakeDelta() // before the catalog is made: what changes meanwhile is told again
	catalog := c.Own.Catalog()
	body, err := wire.AppendCatalog(nil, catalog)
	if err != nil {
		s.Log.Error("the list of the node's functions can't be encoded: other nodes do not learn of them", "err", err)
		catalog, body = emptyCatalog, emptyBody
	}
	c.mu.Lock()
	c.began = time.Now()
	c.resources, c.catalogBytes, c.dirty = catalog.Resources, len(body), true // dirty, because functions may have been registered meanwhile
	c.machine = gossip.New(0, gossip.Config{
		ID: s.ID, Name: s.Name(), URLs: urls, Incarnation: s.Started.UnixMilli(), Metadata: string(body),
		Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
	})
	c.timer = time.AfterFunc(atOnce, c.wake)
	c.mu.Unlock()
}

var (
	emptyCatalog = &wire.Catalog{}
	emptyBody    = func() []byte {
		body, err := wire.AppendCatalog(nil, emptyCatalog)
		if err != nil {
			panic(err) // an empty catalog has nothing that could be wrong
		}
		return body
	}()
)

// atOnce is when the timer is due if there is something to do now. It is not 0 because of the tests: in the fake
// time of Go 1.26 such timers fire in the goroutines that set them, and two at a time crash the race detector.
const atOnce = time.Nanosecond

// wake is called by the timer, when the machine or a change of the node's functions is
// due.
func (c *Cluster) wake() {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.waking.Add(1) // under mu, before closed is set
	judges := c.machine.NextTick() <= time.Since(c.began)
	c.mu.Unlock()
	defer c.waking.Done()
	if judges { // only then: news that is merely passed on must not wait
		yield()
	}
	c.encodeAhead()
	load := c.Self.Local.InFlight()
	c.step(func(m *gossip.Machine, now time.Duration) {
		for _, peer := range c.members {
			if s := peer.linked; s != nil {
				m.MarkActive(peer.ID, s.Peer.Link.LastReceived().Sub(c.began))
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
	t := c.advance(event)
	c.mu.Unlock()
	c.carryOut(t)
}

// effects are the work that follows from a step of the machine. It waits until mu is
// free, because it may take other locks, or write to sockets or to a log.
type effects struct {
	sends []gossipTo
	dials []gossip.Dial
	given []*Link  // links to give up
	ended []*Link  // links to cut at once
	died  []string // ids of nodes that died
	left  []string // ids of nodes that drain
	lines []func() // lines to log
}

// add appends the effects of another step.
func (t *effects) add(more effects) {
	t.sends = append(t.sends, more.sends...)
	t.dials = append(t.dials, more.dials...)
	t.given = append(t.given, more.given...)
	t.ended = append(t.ended, more.ended...)
	t.died = append(t.died, more.died...)
	t.left = append(t.left, more.left...)
	t.lines = append(t.lines, more.lines...)
}

// gossipTo is a message to send on a link.
type gossipTo struct {
	session *Link
	gossip  *wire.Gossip
}

// advance gives the machine an event, and returns the work that follows from it. mu is
// held.
func (c *Cluster) advance(event func(m *gossip.Machine, now time.Duration)) (t effects) {
	if c.machine == nil {
		return t
	}
	now := time.Since(c.began)
	event(c.machine, now)
	out := c.machine.TakeOutput()
	for _, e := range out.Events {
		c.event(e, &t)
	}
	if len(out.Events) > 0 {
		c.refer()
	}
	for _, n := range out.Warnings {
		c.note(n)
	}
	for _, id := range out.Silent {
		c.silence(id, &t)
	}
	for _, id := range out.Unused {
		c.unused(id, &t)
	}
	for _, send := range out.Sends {
		if m := c.members[send.To]; m != nil {
			if s := m.linked; s != nil {
				t.sends = append(t.sends, gossipTo{s, send.Gossip})
			}
		}
	}
	t.dials = out.Dials
	t.lines, c.lines = c.lines, nil
	c.schedule()
	return t
}

// schedule sets the timer to the time at which the machine, or a change of the node's
// functions, is due. mu is held.
func (c *Cluster) schedule() {
	wait := c.machine.NextDeadline() - time.Since(c.began)
	if c.dirty {
		wait = min(wait, changeDelay)
	}
	c.timer.Reset(max(wait, atOnce))
}

// carryOut does the work that follows from a step. mu is not held.
func (c *Cluster) carryOut(t effects) {
	for _, send := range t.sends {
		send.session.sendGossip(send.gossip)
	}
	for _, d := range t.dials {
		c.dial(d)
	}
	for _, s := range t.ended {
		s.End.Abort(errNodeDied)
	}
	for _, id := range t.died {
		c.Leases.NodeDied(id)
	}
	for _, id := range t.left {
		c.Leases.NodeLeft(id)
	}
	retire(t.given)
	for _, line := range t.lines {
		line()
	}
}

// maxBulkyGossip bounds the large gossip messages, with catalogs of thousands of
// functions, that wait for room on one link. Further ones are dropped; the other node
// asks for them again.
const maxBulkyGossip = 16

// sendGossip sends gossip on the link. A small message overtakes large ones, and must
// find room in the link's queue at once. A large message waits for room in a goroutine.
func (s *Link) sendGossip(g *wire.Gossip) {
	f := s.Peer.NewFrame()
	if err := f.Gossip(g); err != nil {
		s.Cluster.Self.Log.Error("gossip can't be written", "err", err)
		s.Peer.Recycle(f)
		return
	}
	c, size := s.Cluster, f.Size()
	if size <= link.LargeMessage {
		c.Self.Counters.Add(observe.GossipBytesOut, int64(size))
		s.Peer.TrySendFrame(f)
		s.Peer.Recycle(f)
		return
	}
	if s.bulky.Add(1) > maxBulkyGossip {
		s.bulky.Add(-1)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	c.Self.Counters.Add(observe.GossipBytesOut, int64(size))
	c.running.Go(func() {
		defer s.bulky.Add(-1)
		_ = s.Peer.Write(context.Background(), f, nil) // if the link has ended, its reader notices
	})
}

// maxEarly bounds the gossip that is kept while this end has not joined yet: no more can
// come in one round trip.
const maxEarly = 8

// Gossip implements [rpc.Owner].
func (s *Link) Gossip(g *wire.Gossip, size int) {
	c := s.Cluster
	c.Self.Counters.Add(observe.GossipBytesIn, int64(size))
	c.mu.Lock()
	if s.member == nil { // this end has yet to join
		if len(s.early) < maxEarly && s.Peer.RemoteHello().Node != "" {
			s.early = append(s.early, g)
		}
		c.mu.Unlock()
		return
	}
	var t effects
	if !s.left { // a link that is given up still brings the gossip that was on its way
		if !s.gossiped {
			s.gossiped = true
			given := s.member.chooseBest(c.Self.ID)
			t = c.relink(s.member, gossip.Lost)
			t.given = append(t.given, given...)
		}
		t.add(c.advance(func(m *gossip.Machine, now time.Duration) {
			m.MarkActive(s.member.ID, now)
			m.Receive(now, s.member.ID, g)
		}))
	}
	c.mu.Unlock()
	c.carryOut(t)
}

// silence marks the links to a node as silent, so that calls avoid them. The links stay
// open, and are used again if something comes on them. Calls that already wait on them go
// on waiting, until the node is found dead. mu is held.
func (c *Cluster) silence(id string, t *effects) {
	m := c.members[id]
	if m == nil {
		return
	}
	m.linked = nil
	for _, s := range m.sessions {
		s.silent = true
		s.Peer.MarkSilent()
	}
	t.given = append(t.given, m.chooseBest(c.Self.ID)...)
	if m.state == gossip.Dead {
		t.ended = append(t.ended, m.sessions...)
	}
}

// ActivityResumed implements [rpc.Owner]: something was heard on a link that had been silent.
func (s *Link) ActivityResumed() {
	c := s.Cluster
	c.mu.Lock()
	var t effects
	if m := s.member; m != nil && !s.left && s.silent {
		s.silent = false
		given := m.chooseBest(c.Self.ID)
		t = c.relink(m, gossip.Lost)
		t.given = append(t.given, given...)
	}
	c.mu.Unlock()
	c.carryOut(t)
}

// idleLink is how long no call may have used a link before unused gives it up.
const idleLink = time.Minute

// unused gives up the link to a node that neither end needs for gossip, if no call has
// used it for idleLink. mu is held.
func (c *Cluster) unused(id string, t *effects) {
	m := c.members[id]
	if m == nil {
		return
	}
	s := m.Best.Load()
	if s == nil {
		return
	}
	if used := s.Used.Load(); used != s.usedThen || s.End.PendingCalls() > 0 {
		s.usedThen, s.idleSince = used, time.Now()
		return
	}
	if time.Since(s.idleSince) < idleLink {
		return
	}
	s.given, s.Reason = true, wire.GoawayUnused
	t.given = append(append(t.given, s), m.chooseBest(c.Self.ID)...)
	now := time.Since(c.began)
	switch other := m.Best.Load(); other {
	case m.linked:
	case nil:
		m.linked = nil
		c.machine.LinkDown(now, id, gossip.Closed)
	default:
		m.linked = other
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
	c.waking.Wait()
	c.running.Wait()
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

// encodeAhead encodes the node's catalog if the next change will need it. That takes long if there are
// thousands of functions, and so it is done without the lock.
func (c *Cluster) encodeAhead() {
	c.mu.Lock()
	due := c.dirty && c.ahead == nil && c.machine != nil && c.machine.NeedsSnapshot("")
	c.mu.Unlock()
	if !due {
		return
	}
	body, err := wire.AppendCatalog(nil, c.Own.Catalog())
	if err != nil {
		return // announce says so
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead = body
}

// announce tells the machine what has changed of the node's offers. mu is held.
func (c *Cluster) announce(m *gossip.Machine, now time.Duration) {
	c.dirty = false
	change := c.Own.Registry.TakeDelta()
	if common := c.Own.Resources(); !slices.Equal(common, c.resources) {
		change.Resources, change.SetsResources, c.resources = common, true, common
	}
	if !change.SetsResources && len(change.Removed)+len(change.Added) == 0 {
		return
	}
	if c.ahead != nil {
		m.SetSnapshot(string(c.ahead))
		c.catalogBytes, c.ahead = len(c.ahead), nil
	}
	// A change that is larger than half of the catalog is not worth sending beside it.
	delta, err := wire.AppendDelta(nil, change)
	if err != nil || c.catalogBytes < 0 || len(delta) > c.catalogBytes/2 && len(delta) > smallDelta {
		delta = nil
	}
	var body []byte
	if delta == nil || m.NeedsSnapshot(string(delta)) {
		if body, err = wire.AppendCatalog(nil, c.Own.Catalog()); err != nil {
			c.say(func() {
				c.Self.Log.Error("the list of the node's functions can't be encoded: other nodes do not learn of the change", "err", err)
			})
			c.catalogBytes = -1
			return
		}
		c.catalogBytes = len(body)
	}
	m.UpdateMetadata(now, string(body), string(delta))
}
