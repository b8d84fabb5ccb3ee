package cluster

import (
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// Link is a link to another node, as the cluster knows it.
type Link struct {
	cluster *Cluster
	session Session
	dialed  bool      // this node opened the link
	Peer    *rpc.Peer // the other end

	// Guarded by the cluster's mu.
	member       *Member
	seq          uint64            // counts the links that have joined the cluster
	earlyGossip  []*wire.Gossip    // gossip that came before this end had joined
	addedAt      time.Time         // when this end joined
	gossiped     bool              // the other end has gossiped on the link
	retired      bool              // this end has given the link up
	retireReason wire.GoawayReason // why it did
	orphan       bool              // this end has given the link up, and no other link to the node works
	silent       bool              // nothing was heard on the link for long
	gotGoaway    bool              // the other end takes no more requests on the link
	peerDraining bool              // the other end does so because it drains
	removed      bool              // the link has ended

	lastUses  uint64    // the value of used when it was last looked at
	idleSince time.Time // when used was last seen to have changed

	largeGossip atomic.Int64  // large gossip messages that wait for room on the link
	uses        atomic.Uint64 // counts requests, in either direction
}

// Session is this node's session on a link to another node.
type Session interface {
	Abort(cause error)
	Retire(reason wire.GoawayReason, message string) // gives the link up for further requests
	CloseIfIdle()                                    // closes the link if it is retired and idle
	PendingCalls() int
}

// confirmed reports whether the other end certainly uses the link. If nothing was heard on a
// link for long, the other end may be gone. If the other end dialed the link and has not
// gossiped on it yet, it may have given up the dial. The cluster's mu is held.
func (l *Link) confirmed() bool { return !l.silent && (l.dialed || l.gossiped) }

// MustClose reports whether only this end can close a link that is given up.
func (l *Link) MustClose() bool {
	l.cluster.mu.Lock()
	defer l.cluster.mu.Unlock()
	return l.gotGoaway && !l.peerDraining || l.orphan
}

// NewLink returns the cluster's view of a new connection, which becomes a member's link with [Cluster.AddLink].
func (c *Cluster) NewLink(session Session, peer *rpc.Peer, dialed bool) *Link {
	return &Link{cluster: c, session: session, Peer: peer, dialed: dialed}
}

// MarkUsed counts a request in either direction, which keeps the link from being closed as idle.
func (l *Link) MarkUsed() { l.uses.Add(1) }
