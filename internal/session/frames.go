package session

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Dial implements [cluster.Network].
func (n *Manager) Dial(ctx context.Context, url, target string, o link.DialOptions) (*cluster.Link, error) {
	s, refusal := n.OpenSession(true)
	if refusal != nil {
		return nil, refusal
	}
	s.Principal = Chosen
	o.Header, o.TLS = n.node.Options.AuthHeader(n.node.Log), n.node.Options.DialTLS(n.node.Log)
	l, err := link.Dial(ctx, target, o, s.LinkConfig())
	if err != nil {
		n.CloseSession(s)
		return nil, err
	}
	s.Attach(l)
	go func() { // a drain waits for it
		defer n.CloseSession(s)
		_ = s.Serve() // the link knows why it ended
	}()
	if s.Peer == nil {
		err = fmt.Errorf("%s is no mpreg node: it does not speak %s", url, wire.Subprotocol)
	} else {
		err = rpcerr.FromPeer(s.Peer.AwaitHandshake(ctx))
	}
	if err != nil {
		l.Abort(err)
		<-s.Ended
	}
	return s.member, err
}

// A session whose link carries frames is the [rpc.Owner] of its peer.

// sendHello sends this node's HELLO. The end that dialed speaks first. The other end answers
// with its own HELLO when it has accepted that.
func (s *session) sendHello() {
	if hello := s.hello(); hello != nil {
		if err := s.Peer.Write(context.Background(), hello, nil); err != nil {
			s.log.Debug("HELLO not sent", "err", err)
		}
	}
}

// hello returns this node's HELLO, or nil if it can't be written.
func (s *session) hello() *wire.Frame {
	node := s.node
	h := rpc.NewHello(node.Options.Codec, node.Config.MaxMessageBytes)
	h.Node, h.Name, h.Incarnation = node.ID, node.Name(), node.Started.UnixMilli()
	h.Cluster, h.URLs = node.Config.ClusterID, node.AdvertisedURLs()
	f := new(wire.Frame)
	if err := f.Hello(h); err != nil {
		s.log.Error("the node's HELLO can't be written", "err", err)
		s.link.Abort(err)
		return nil
	}
	return f
}

// Hello implements [rpc.Owner].
func (s *session) Hello(h *wire.Hello) {
	known := s.known()
	if known != nil && (known.Node || h.Auth == "" || s.node.Options.Authenticate != nil) {
		s.acceptHello(h)
		return
	}
	if h.Auth == "" {
		s.turnAway(h, rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "this node asks for a token: give one by mpreg.WithToken, in the Authorization header or in HELLO"))
		return
	}
	s.running.Go(func() {
		if refusal := s.logIn(h.Auth); refusal != nil {
			s.Peer.Reject(refusal.ToWire())
			return
		}
		s.acceptHello(h)
	})
}

// acceptHello accepts the end that has sent h, or turns it away.
func (s *session) acceptHello(h *wire.Hello) {
	if err := s.vet(h); err != nil {
		s.turnAway(h, err)
		return
	}
	if s.Dialed {
		if err := s.manager.cluster.AddLink(s.member, h); err != nil {
			s.turnAway(h, err)
			return
		}
		s.leaveIfDraining()
		return
	}
	hello := s.hello()
	if hello == nil {
		return
	}
	s.Peer.Accept() // before the HELLO goes out, because requests may follow it at once
	s.Peer.TrySendFrame(hello)
	s.join(h) // after the HELLO, because a member of the cluster may be sent other frames at once
	s.refer()
	s.leaveIfDraining()
}

// SendReferrals implements [cluster.Network].
func (n *Manager) SendReferrals() {
	for _, s := range n.OpenSessions() {
		s.refer()
	}
}

// refer tells the other end of other nodes, if it is a client that speaks the binary protocol.
func (s *session) refer() {
	s.mu.Lock()
	up := s.open != nil
	s.mu.Unlock()
	if !up || s.Peer == nil || !s.Peer.Accepted() || s.Peer.RemoteHello().Node != "" {
		return
	}
	if urls := s.manager.cluster.Referrals(); len(urls) > 0 {
		var f wire.Frame
		f.Others(urls)
		_ = s.link.TrySend(link.Binary, bytes.Join(f.Parts(nil), nil)) // a client that reads slowly can do without
	}
}

// leaveIfDraining tells the other end that the node drains. A drain that began before the two
// ends had accepted each other could not tell it.
func (s *session) leaveIfDraining() {
	if s.node.Draining() {
		s.Retire(wire.GoawayDraining, "the node is draining")
	}
}

// join adds the link to the cluster, if the other end is a node.
func (s *session) join(h *wire.Hello) {
	if h.Node == "" {
		return
	}
	if err := s.manager.cluster.AddLink(s.member, h); err != nil {
		s.turnAway(h, err)
	}
}

// vet checks whether the end that has sent h may have a link here. Nothing of that end is
// registered before.
func (s *session) vet(h *wire.Hello) *rpcerr.Error {
	node := s.node
	switch {
	case h.Cluster != node.Config.ClusterID && (h.Node != "" || h.Cluster != ""):
		return node.WrongClusterError("link", h.Cluster).WithDetail(rpcerr.DetailCluster, node.Config.ClusterID)
	case h.Node == "" && s.Dialed:
		return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "a node was dialed, but a client has answered")
	case h.Node == "":
		return nil
	case !s.known().Node:
		return s.manager.NotAllowed("join as a node", "Node")
	}
	if node.Draining() && !s.Dialed { // functions that still run may need other nodes
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the node is draining")
	}
	return s.manager.cluster.CheckHello(h)
}

// turnAway rejects the other end. The log has a warning only if both the address and the reason
// are new: strangers can make up any number of reasons.
func (s *session) turnAway(h *wire.Hello, e *rpcerr.Error) {
	logged, said := s.log.Debug, &s.node.LogThrottle
	if !cluster.IsSelf(e) && // the end that dialed logs it
		said.AllowUntrusted("link refused "+e.Code.String()+" "+logging.HostOf(s.link.RemoteAddr())) && said.AllowUntrusted(rpcerr.RejectionLogKey(e, h.Cluster)) {
		logged = s.log.Warn
	}
	logged("link refused", "code", int(e.Code), "peer_name", h.Name, "peer_id", h.Node, "peer_cluster", h.Cluster, "err", e.Message)
	if !cluster.IsSelf(e) {
		s.refused("", e)
	}
	s.Peer.Reject(e.At("", "", s.node.Name()).ToWire())
}

// Request implements [rpc.Owner].
func (s *session) Request(h wire.FrameHeader, frame []byte, owned bool) {
	if s.numbered(h) {
		if h.Kind == wire.KindCall {
			s.beginCall(link.Binary, requestKey{id: h.ID}, frame, owned, admission.External)
			return
		}
		from := admission.External
		if h.Kind == wire.KindFetch && s.ofNode() {
			from = admission.Fetch
		}
		s.begin(link.Binary, requestKey{id: h.ID}, frame, owned, from)
	}
}

// RequestLarge implements [rpc.Owner].
func (s *session) RequestLarge(h wire.FrameHeader, f *link.Large) {
	if s.numbered(h) {
		s.beginLarge(requestKey{id: h.ID}, f)
	}
}

// numbered reports whether a request has an id, and refuses it if it has none: no answer could
// name it. It also counts the request as a use of the link.
func (s *session) numbered(h wire.FrameHeader) bool {
	if h.ID == 0 {
		s.refuse(link.Binary, requestKey{}, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "the id of a request must not be 0"))
		return false
	}
	s.member.MarkUsed()
	return true
}

// Oversized implements [rpc.Owner].
func (s *session) Oversized(h wire.FrameHeader, size int64) {
	e := s.tooLarge()
	if s.known() != nil && size <= s.node.Config.MaxMessageBytes {
		e = rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo, "more large frames arrive at once than this node has room for: try again").
			WithDetail(wire.DetailLimit, rpcerr.LimitLargeFrames)
	}
	s.refuse(link.Binary, requestKey{id: h.ID}, e)
}

// Cancel implements [rpc.Owner].
func (s *session) Cancel(id uint64) { s.cancelRequest(requestKey{id: id}) }

// Others implements [rpc.Owner]: a node learns of others by gossip.
func (s *session) Others([]string) {}

// Goaway implements [rpc.Owner].
func (s *session) Goaway(g *wire.Goaway) { s.manager.cluster.HandleGoaway(s.member, g) }

// Gossip implements [rpc.Owner].
func (s *session) Gossip(g *wire.Gossip, size int) { s.member.Gossip(g, size) }

// ActivityResumed implements [rpc.Owner].
func (s *session) ActivityResumed() { s.member.ActivityResumed() }

// Credit implements [rpc.Owner].
func (s *session) Credit(id uint64, items, bytes uint64) { s.allow(requestKey{id: id}, items, bytes) }

// Renew implements [rpc.Owner].
func (s *session) Renew(t wire.Token, d time.Duration) { s.manager.results.Renew(t, d) }

// Release implements [rpc.Owner].
func (s *session) Release(t wire.Token) { s.manager.results.Release(t) }

// Idle implements [rpc.Owner].
func (s *session) Idle() { s.CloseIfIdle() }

// Retire gives the link up for further requests; the requests under way are still finished.
// In a drain the other end is told at once, because it would otherwise go on sending requests.
// If the nodes use another link there is no hurry, and closeIfIdle tells the other end.
func (s *session) Retire(reason wire.GoawayReason, message string) {
	s.mu.Lock()
	up := s.open != nil
	s.mu.Unlock()
	if !up || s.Peer == nil || !s.Peer.Accepted() || !s.Peer.Retire() {
		return
	}
	if reason != wire.GoawayDraining {
		s.Peer.Seal()
		s.sealed.Store(&wire.Goaway{Reason: reason, Message: message})
		s.CloseIfIdle()
		return
	}
	s.Peer.TrySend(func(f *wire.Frame) { f.Goaway(&wire.Goaway{Reason: reason, Message: message}) })
}

// CloseIfIdle closes a link that both ends have given up, when nothing is under
// way on it any more.
func (s *session) CloseIfIdle() {
	if s.outdated.Load() && s.inFlight.Load() == 0 {
		s.link.BeginClose(link.StatusGoingAway, rpcerr.DrainedReason)
		return
	}
	goaway := s.sealed.Load()
	if s.Peer == nil || goaway == nil || s.Peer.Pending() > 0 || s.node.Draining() {
		return
	}
	// GOAWAY must wait until the last call has its answer. A small GOAWAY overtakes a
	// large CALL, and the other end would close the link before the CALL has arrived.
	if s.parting.CompareAndSwap(false, true) {
		s.Peer.TrySend(func(f *wire.Frame) {
			f.Goaway(goaway)
		})
	}
	if s.member.MustClose() && s.inFlight.Load() == 0 {
		s.link.BeginClose(link.StatusGoingAway, goaway.Message)
	}
}
