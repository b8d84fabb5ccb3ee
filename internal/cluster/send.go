package cluster

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// retryable is elsewhere for a call that ended with err, or with the response r.
func retryable(r *wire.Response, err error) bool {
	if err != nil {
		return rpcerr.Retryable(err)
	}
	return r.Error != nil && rpcerr.Retryable(rpcerr.FromWire(r.Error))
}

// Send has m answer a request: over the link to m, over a link that is made for the request, or
// through another node that has a link to m.
func (c *Cluster) Send(ctx context.Context, m *Member, r *wire.Request, q *route.Query, receiver rpc.Receiver) (*wire.Response, error) {
	if m.best.Load() != nil {
		response, err := m.Do(ctx, r, receiver)
		if !errors.Is(err, ErrNoLink) {
			return response, err
		}
	}
	relays := c.relays(m, q)
	err := c.connect(ctx, m, len(relays) > 0 && relays[0].best.Load() != nil)
	if err == nil {
		return m.Do(ctx, r, receiver)
	}
	originalNode := r.Node
	r.Node = m.ID
	var response *wire.Response
	for _, relay := range relays {
		if ctx.Err() != nil {
			return nil, err
		}
		if c.connect(ctx, relay, false) != nil {
			continue
		}
		relayed, relayErr := relay.Do(ctx, r, receiver)
		if errors.Is(relayErr, ErrNoLink) {
			continue
		}
		response, err = relayed, relayErr
		// Another observer may have a link to m if this one has none. Only the first node
		// tries several observers: a node to which the request was passed on asks one.
		if q.Hops > 0 || ctx.Err() != nil || !retryable(response, err) {
			break
		}
	}
	if !errors.Is(err, errSlowDial) {
		return response, err
	}
	if err := c.connect(ctx, m, false); err != nil { // no other node could pass the call on
		return nil, err
	}
	r.Node = originalNode
	return m.Do(ctx, r, receiver)
}

// Notify sends a frame that is not answered to a node, if there is a link to it.
func (c *Cluster) Notify(id string, fill func(*wire.Frame)) {
	if m := c.ByID(id); m != nil {
		if l := m.best.Load(); l != nil {
			l.Peer.TrySend(fill)
		}
	}
}

// MaxRelays bounds how many nodes pass a call on to the node that it is for. It is two because
// the first of them may have no link either, and may then ask a node that should have one.
const MaxRelays = 2

// ErrNoLink is the error of a call that was not sent because no link leads to its node.
var ErrNoLink = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the link to the node was just lost")

// Do has m answer a request over the link to m that is used now. A link that was just given
// up takes no calls; do then uses the link that replaced it. The error matches errNoLink if
// there is no link.
func (m *Member) Do(ctx context.Context, r *wire.Request, receiver rpc.Receiver) (*wire.Response, error) {
	var before *Link
	for {
		l := m.best.Load()
		if l == nil || l == before {
			return nil, ErrNoLink
		}
		l.uses.Add(1)
		response, err := l.Peer.Do(ctx, r, receiver)
		err = rpcerr.FromPeer(err)
		if err == nil || !errors.Is(err, link.ErrClosed) || rpcerr.From(err).Executed != rpcerr.ExecutedNo || ctx.Err() != nil {
			return response, err
		}
		before = l
	}
}

// relays returns the nodes that should have a link to m because they observe it. Nodes to
// which this node has a link come first; apart from that the order is random.
func (c *Cluster) relays(m *Member, q *route.Query) []*Member {
	if q.Hops >= MaxRelays {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine == nil || m.state != gossip.Alive { // the observers of a suspect member have said that they can't reach it
		return nil
	}
	var linked, others []*Member
	for _, id := range c.machine.Observers(m.ID) {
		relay := c.members[id]
		switch {
		case relay == nil, id == q.From, relay.state != gossip.Alive:
		case relay.best.Load() != nil:
			linked = append(linked, relay)
		default:
			others = append(others, relay)
		}
	}
	for _, list := range [][]*Member{linked, others} {
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return append(linked, others...)
}
