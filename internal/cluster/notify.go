package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Renewals and releases reach a node wherever a call would. Over a link they are one-way frames. Without one they
// wait in the member's outbox, and travel in batches as requests, which Send dials and relays for.

const (
	// maxQueuedTokens limits an outbox. Beyond it, a renewal is left to the next one, and a release to expiry.
	maxQueuedTokens = 1 << 18

	// maxBatchTokens limits the renewals of one request, and its releases.
	maxBatchTokens = 1 << 14

	// A relay's link may be cut before either end has noticed, so an update has a timeout and is repeated.
	updateTimeout  = 4 * time.Second
	updateAttempts = 3
	updatePause    = 500 * time.Millisecond
)

// A leaseOutbox holds the lease updates for a member without a link. It has one goroutine, and exists until that has
// emptied it.
type leaseOutbox struct {
	renew, release []wire.Token  // guarded by Cluster.mu
	done           chan struct{} // closed when the goroutine ends
}

// RenewLeases extends leases on the node with the given ID by [resultstore.LeaseTTL]. It does not block.
func (c *Cluster) RenewLeases(id string, tokens []wire.Token) {
	c.notify(id, &wire.LeaseUpdate{TTL: resultstore.LeaseTTL, Renew: tokens})
}

// ReleaseLease makes the node with the given ID drop a result, or its cached copy. It does not block.
func (c *Cluster) ReleaseLease(id string, t wire.Token) {
	c.notify(id, &wire.LeaseUpdate{Release: []wire.Token{t}})
}

func (c *Cluster) notify(id string, u *wire.LeaseUpdate) {
	m := c.ByID(id)
	if m == nil || m.sendLeaseFrames(u) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.enqueue(m, u)
}

// enqueue adds u to m's outbox. c.mu must be held.
func (c *Cluster) enqueue(m *Member, u *wire.LeaseUpdate) {
	if c.closed || m.state == gossip.Dead {
		return
	}
	if m.outbox == nil {
		m.outbox = &leaseOutbox{done: make(chan struct{})}
		c.goroutines.Go(func() { c.emptyOutbox(m) })
	}
	if box := m.outbox; len(box.renew)+len(box.release) < maxQueuedTokens {
		box.renew = append(box.renew, u.Renew...)
		box.release = append(box.release, u.Release...)
	}
}

// sendLeaseFrames sends u over m's link, and reports whether there is one. That keeps the link open, which matters
// most if m drains, because it then accepts no other.
func (m *Member) sendLeaseFrames(u *wire.LeaseUpdate) bool {
	l := m.best.Load()
	if l == nil {
		return false
	}
	l.MarkUsed()
	m.released.add(u.Release)
	for _, t := range u.Renew {
		l.Peer.TrySend(func(f *wire.Frame) { f.Renew(t, u.TTL) })
	}
	for _, t := range u.Release {
		l.Peer.TrySend(func(f *wire.Frame) { f.Release(t) })
	}
	return true
}

// emptyOutbox is the goroutine of m's outbox.
func (c *Cluster) emptyOutbox(m *Member) {
	for u := c.nextBatch(m); u != nil; u = c.nextBatch(m) {
		c.sendBatch(m, u)
	}
}

// nextBatch takes an update from m's outbox. If that is empty, it removes the outbox and returns nil.
func (c *Cluster) nextBatch(m *Member) *wire.LeaseUpdate {
	c.mu.Lock()
	defer c.mu.Unlock()
	box := m.outbox
	if len(box.renew)+len(box.release) == 0 || m.state == gossip.Dead || c.dialCtx.Err() != nil {
		m.outbox = nil
		close(box.done)
		return nil
	}
	// Both lists together fill at most half of a message.
	limit := int(min(max(c.node.Config.MaxMessageBytes/int64(4*len(wire.Token{})), 1), maxBatchTokens))
	return &wire.LeaseUpdate{TTL: resultstore.LeaseTTL, Renew: takeTokens(&box.renew, limit), Release: takeTokens(&box.release, limit)}
}

// takeTokens removes and returns up to limit tokens from the front of a queue.
func takeTokens(queue *[]wire.Token, limit int) []wire.Token {
	n := min(len(*queue), limit)
	taken := (*queue)[:n:n]
	*queue = (*queue)[n:]
	return taken
}

// sendBatch sends an update, or gives up after updateAttempts.
func (c *Cluster) sendBatch(m *Member, u *wire.LeaseUpdate) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(c.dialCtx, updateTimeout)
		err := c.SendLeaseUpdate(ctx, m.ID, u, new(route.Query))
		cancel()
		if err == nil || attempt == updateAttempts {
			return
		}
		select {
		case <-time.After(updatePause):
		case <-c.dialCtx.Done():
			return
		}
	}
}

// SendLeaseUpdate sends u to the node with the given ID, and waits until it is on the last link of its route. q says
// where it came from.
func (c *Cluster) SendLeaseUpdate(ctx context.Context, id string, u *wire.LeaseUpdate, q *route.Query) error {
	m := c.ByID(id)
	if m == nil {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "unknown node %s", id)
	}
	if m.sendLeaseFrames(u) {
		return nil
	}
	r := &wire.Request{U: "lease", Fetch: &wire.Fetch{Node: id, Update: u}, Hops: uint8(q.Hops + 1)}
	response, err := c.Send(ctx, m, r, q, nil)
	if err == nil && response.Error != nil {
		err = response.Error
	}
	if err != nil && m.sendLeaseFrames(u) { // Send has dialed a node that knows only the frames
		return nil
	}
	return err
}

// repeatReleases sends the latest releases again, because m's link has broken or gone silent and may have lost them.
// Renewals are repeated anyway. c.mu must be held.
func (c *Cluster) repeatReleases(m *Member) {
	if tokens := m.released.take(); len(tokens) > 0 {
		c.enqueue(m, &wire.LeaseUpdate{Release: tokens})
	}
}

// releaseMemory exceeds the time in which a link that is cut in either direction goes silent.
const releaseMemory = 8 * time.Second

// recentReleases remembers the releases that were sent to a member as frames, for at least releaseMemory. Beyond
// maxBatchTokens in that time, a lost release is left to expiry. The zero value is ready to use.
type recentReleases struct {
	mu           sync.Mutex // acquired after Cluster.mu
	older, newer []wire.Token
	since        time.Time // when newer was begun
}

func (r *recentReleases) add(tokens []wire.Token) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetOld()
	if len(r.newer) < maxBatchTokens {
		r.newer = append(r.newer, tokens...)
	}
}

// take removes and returns all tokens.
func (r *recentReleases) take() []wire.Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetOld()
	tokens := slices.Concat(r.older, r.newer)
	r.older = nil
	r.newer = nil
	return tokens
}

// forgetOld begins a new list if the current one is old enough. r.mu must be held.
func (r *recentReleases) forgetOld() {
	age := time.Since(r.since)
	if age < releaseMemory {
		return
	}
	r.older = r.newer
	if age >= 2*releaseMemory {
		r.older = nil
	}
	r.newer = nil
	r.since = time.Now()
}

// FlushLeaseUpdates waits until the queued renewals and releases are sent or given up, or ctx is done.
func (c *Cluster) FlushLeaseUpdates(ctx context.Context) {
	var outboxes []*leaseOutbox
	c.mu.Lock()
	for _, m := range c.members {
		if m.outbox != nil {
			outboxes = append(outboxes, m.outbox)
		}
	}
	c.mu.Unlock()
	for _, box := range outboxes {
		select {
		case <-box.done:
		case <-ctx.Done():
		}
	}
}
