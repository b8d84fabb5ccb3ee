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

// notStarted is elsewhere for a call that ended with err, or with the response r.
func notStarted(r *wire.Response, err error) bool {
	if err != nil {
		return rpcerr.Retryable(err)
	}
	return r.Error != nil && rpcerr.Retryable(rpcerr.FromWire(r.Error))
}

// Send has m answer a request: over the link to m, over a link that is made for the request, or
// through another node that has a link to m.
func (c *Cluster) Send(ctx context.Context, m *Member, r *wire.Request, q *route.Query, to rpc.Receiver) (*wire.Response, error) {
	if m.Best.Load() != nil {
		response, err := m.Do(ctx, r, to)
		if !errors.Is(err, ErrNoLink) {
			return response, err
		}
	}
	relays := c.Relays(m, q)
	err := c.Connect(ctx, m, len(relays) > 0 && relays[0].Best.Load() != nil)
	if err == nil {
		return m.Do(ctx, r, to)
	}
	named := r.Node
	r.Node = m.ID
	var response *wire.Response
	for _, via := range relays {
		if ctx.Err() != nil {
			return nil, err
		}
		if c.Connect(ctx, via, false) != nil {
			continue
		}
		answer, failure := via.Do(ctx, r, to)
		if errors.Is(failure, ErrNoLink) {
			continue
		}
		response, err = answer, failure
		// Another observer may have a link to m if this one has none. Only the first node
		// tries several observers: a node to which the request was passed on asks one.
		if q.Hops > 0 || ctx.Err() != nil || !notStarted(response, err) {
			break
		}
	}
	if !errors.Is(err, ErrSlowDial) {
		return response, err
	}
	if err := c.Connect(ctx, m, false); err != nil { // no other node could pass the call on
		return nil, err
	}
	r.Node = named
	return m.Do(ctx, r, to)
}

// Notify sends a frame that is not answered to a node, if there is a link to it.
func (c *Cluster) Notify(id string, fill func(*wire.Frame)) {
	if m := c.ByID(id); m != nil {
		if s := m.Best.Load(); s != nil {
			s.Peer.TrySend(fill)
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
func (m *Member) Do(ctx context.Context, r *wire.Request, to rpc.Receiver) (*wire.Response, error) {
	var before *Link
	for {
		s := m.Best.Load()
		if s == nil || s == before {
			return nil, ErrNoLink
		}
		s.Used.Add(1)
		response, err := s.Peer.Do(ctx, r, to)
		err = rpcerr.FromPeer(err)
		if err == nil || !errors.Is(err, link.ErrClosed) || rpcerr.From(err).Executed != rpcerr.ExecutedNo || ctx.Err() != nil {
			return response, err
		}
		before = s
	}
}

// Relays returns the nodes that should have a link to m because they observe it. Nodes to
// which this node has a link come first; apart from that the order is random.
func (c *Cluster) Relays(m *Member, q *route.Query) []*Member {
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
		via := c.members[id]
		switch {
		case via == nil, id == q.From, via.state != gossip.Alive:
		case via.Best.Load() != nil:
			linked = append(linked, via)
		default:
			others = append(others, via)
		}
	}
	for _, list := range [][]*Member{linked, others} {
		rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	return append(linked, others...)
}
