package cluster

import (
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// Link is a link to another node, as the cluster knows it.
type Link struct {
	Cluster *Cluster
	End     linkEnd
	Dialed  bool      // this node opened the link
	Peer    *rpc.Peer // the other end

	// Guarded by the cluster's mu.
	member   *Member
	number   uint64            // counts the links that have joined the cluster
	early    []*wire.Gossip    // gossip that came before this end had joined
	since    time.Time         // when this end joined
	gossiped bool              // the other end has gossiped on the link
	given    bool              // this end has given the link up
	Reason   wire.GoawayReason // why it did
	orphan   bool              // this end has given the link up, and no other link to the node works
	silent   bool              // nothing was heard on the link for long
	goneAway bool              // the other end takes no more requests on the link
	leaving  bool              // the other end does so because it drains
	left     bool              // the link has ended

	usedThen  uint64    // the value of used when it was last looked at
	idleSince time.Time // when used was last seen to have changed

	bulky atomic.Int64  // large gossip messages that wait for room on the link
	Used  atomic.Uint64 // counts requests, in either direction
}

// linkEnd is this node's session on a link to another node.
type linkEnd interface {
	Abort(why error)
	Retire(reason wire.GoawayReason, message string) // gives the link up for further requests
	CloseIfIdle()                                    // closes the link if it is retired and idle
	PendingCalls() int
}

// works reports whether the other end certainly uses the link. If nothing was heard on a
// link for long, the other end may be gone. If the other end dialed the link and has not
// gossiped on it yet, it may have given up the dial. The cluster's mu is held.
func (s *Link) works() bool { return !s.silent && (s.Dialed || s.gossiped) }

// MustClose reports whether only this end can close a link that is given up.
func (s *Link) MustClose() bool {
	s.Cluster.mu.Lock()
	defer s.Cluster.mu.Unlock()
	return s.goneAway && !s.leaving || s.orphan
}

// NewLink returns the cluster's view of a new connection, which becomes a member's link with [Cluster.AddLink].
func (c *Cluster) NewLink(end linkEnd, peer *rpc.Peer, dialed bool) *Link {
	return &Link{Cluster: c, End: end, Peer: peer, Dialed: dialed}
}

// MarkUsed counts a request in either direction, which keeps the link from being closed as idle.
func (s *Link) MarkUsed() { s.Used.Add(1) }
