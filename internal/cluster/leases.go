package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A LeaseNotifier renews and releases the leases under which other nodes hold intermediate results. Its updates reach a
// node wherever a call would. Over a link they are one-way frames. Without a link they wait in the member's outbox, and
// travel in batches as requests, for which the sender dials or finds a relay.
//
// The notifier owns Member.outbox, which is guarded by memberTable.mu, and Member.released, which has its own lock.
type LeaseNotifier struct {
	node   *nodestate.State
	tasks  *tasks
	table  *memberTable
	sender *sender
}

const (
	// maxQueuedTokens limits an outbox. A full outbox drops updates: renewals are periodic, and a lease that is not
	// released expires.
	maxQueuedTokens = 1 << 18

	// maxBatchTokens limits the renewals of one request, and its releases.
	maxBatchTokens = 1 << 14

	// A relay's link may be cut before either end has noticed, so an update has a timeout and is repeated.
	updateTimeout  = 4 * time.Second
	updateAttempts = 3
	updatePause    = 500 * time.Millisecond
)

// A leaseOutbox holds the lease updates for a member without a link. One goroutine sends them, and removes the outbox
// once it is empty.
type leaseOutbox struct {
	renew, release []wire.Token  // guarded by memberTable.mu
	done           chan struct{} // closed when the goroutine ends
}

// Renew makes leases on the node with the given ID expire [resultstore.LeaseTTL] after the update arrives. It does not
// block, and a lost update is not reported.
func (n *LeaseNotifier) Renew(id string, tokens []wire.Token) {
	n.notify(id, &wire.LeaseUpdate{TTL: resultstore.LeaseTTL, Renew: tokens})
}

// Release makes the node with the given ID drop a result, or its cached copy. It does not block. If the update is lost,
// the lease expires.
func (n *LeaseNotifier) Release(id string, t wire.Token) {
	n.notify(id, &wire.LeaseUpdate{Release: []wire.Token{t}})
}

func (n *LeaseNotifier) notify(id string, u *wire.LeaseUpdate) {
	m := n.table.byID(id)
	if m == nil || m.sendLeaseFrames(u) {
		return
	}
	n.table.mu.Lock()
	defer n.table.mu.Unlock()
	n.enqueue(m, u)
}

// enqueue adds u to m's outbox. memberTable.mu must be held.
func (n *LeaseNotifier) enqueue(m *Member, u *wire.LeaseUpdate) {
	if n.table.closed || m.state == gossip.Dead {
		return
	}
	if m.outbox == nil {
		m.outbox = &leaseOutbox{done: make(chan struct{})}
		n.tasks.goroutines.Go(func() { n.emptyOutbox(m) })
	}
	if box := m.outbox; len(box.renew)+len(box.release) < maxQueuedTokens {
		box.renew = append(box.renew, u.Renew...)
		box.release = append(box.release, u.Release...)
	}
}

// sendLeaseFrames sends u over m's link, and reports whether m has a link. The frames count as use, which keeps the
// link open. This matters most while m drains, because m then accepts no new link.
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
func (n *LeaseNotifier) emptyOutbox(m *Member) {
	for u := n.nextBatch(m); u != nil; u = n.nextBatch(m) {
		n.sendBatch(m, u)
	}
}

// nextBatch takes an update from m's outbox. If the outbox is empty, m is dead or dialing has stopped, it removes the
// outbox and returns nil.
func (n *LeaseNotifier) nextBatch(m *Member) *wire.LeaseUpdate {
	n.table.mu.Lock()
	defer n.table.mu.Unlock()
	box := m.outbox
	empty := len(box.renew)+len(box.release) == 0
	if empty || m.state == gossip.Dead || n.tasks.ctx.Err() != nil {
		m.outbox = nil
		close(box.done)
		return nil
	}
	// Both lists together fill at most half of a message.
	limit := int(min(max(n.node.Config.MaxMessageBytes/int64(4*len(wire.Token{})), 1), maxBatchTokens))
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
func (n *LeaseNotifier) sendBatch(m *Member, u *wire.LeaseUpdate) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(n.tasks.ctx, updateTimeout)
		err := n.SendUpdate(ctx, m.ID, u, new(route.Query))
		cancel()
		if err == nil || attempt == updateAttempts {
			return
		}
		select {
		case <-time.After(updatePause):
		case <-n.tasks.ctx.Done():
			return
		}
	}
}

// SendUpdate sends u to the node with the given ID, and waits until u is queued on the last link of its route, so u may
// not have been applied yet. If this node is a relay, q has the previous node and the number of hops.
func (n *LeaseNotifier) SendUpdate(ctx context.Context, id string, u *wire.LeaseUpdate, q *route.Query) error {
	m := n.table.byID(id)
	if m == nil {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "unknown node %s", id)
	}
	if m.sendLeaseFrames(u) {
		return nil
	}
	r := &wire.Request{U: "lease", Fetch: &wire.Fetch{Node: id, Update: u}, Hops: uint8(q.Hops + 1)}
	response, err := n.sender.send(ctx, m, r, q, nil)
	if err == nil && response.Error != nil {
		err = response.Error
	}
	if err != nil && m.sendLeaseFrames(u) { // the sender may have dialed a node that supports only the frames
		return nil
	}
	return err
}

// repeatReleases sends the latest releases again, because m's link has broken or gone silent and may have lost them.
// Renewals are repeated anyway. memberTable.mu must be held.
func (n *LeaseNotifier) repeatReleases(m *Member) {
	if tokens := m.released.take(); len(tokens) > 0 {
		n.enqueue(m, &wire.LeaseUpdate{Release: tokens})
	}
}

// releaseMemory exceeds the time in which a link that is cut in either direction goes silent.
const releaseMemory = 8 * time.Second

// recentReleases remembers the releases that were sent to a member as frames, for at least releaseMemory. Beyond
// maxBatchTokens in that time, a lost release is left to expiry. The zero value is ready to use.
type recentReleases struct {
	mu           sync.Mutex // acquired after memberTable.mu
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

// Flush waits until the queued renewals and releases are sent or given up, or ctx is done.
func (n *LeaseNotifier) Flush(ctx context.Context) {
	var outboxes []*leaseOutbox
	n.table.mu.Lock()
	for _, m := range n.table.members {
		if m.outbox != nil {
			outboxes = append(outboxes, m.outbox)
		}
	}
	n.table.mu.Unlock()
	for _, box := range outboxes {
		select {
		case <-box.done:
		case <-ctx.Done():
		}
	}
}
