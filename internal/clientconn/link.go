package clientconn

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// clientLink is a client's end of a link. It is the [rpc.Owner] of its Peer.
type clientLink struct {
	*rpc.Peer
	target
	conn      *Conn
	dialedAt  time.Time     // when the link was dialed
	leaving   chan struct{} // closed by leave
	leaveOnce sync.Once
	missed    atomic.Bool   // a call has given up the wait for its answer since something came
	ended     chan struct{} // closed when the goroutine that reads the link has returned
	err       error         // why the link ended; set before ended is closed
}

// leave makes further requests go on another link. Requests that were sent on this one
// are still answered.
func (cl *clientLink) leave() { cl.leaveOnce.Do(func() { close(cl.leaving) }) }

// abandon is leave for a node that does not say that it leaves, and so does not close the link
// when it has answered the last request: this end does.
func (cl *clientLink) abandon() {
	cl.leave()
	cl.Retire()
	cl.Seal()
	cl.Idle()
}

// isLeaving reports whether leave was called.
func (cl *clientLink) isLeaving() bool { return isClosed(cl.leaving) }

// Hello implements [rpc.Owner].
func (cl *clientLink) Hello(*wire.Hello) { cl.Accept() }

// Goaway implements [rpc.Owner].
func (cl *clientLink) Goaway(*wire.Goaway) { cl.leave() }

// Request implements [rpc.Owner].
func (cl *clientLink) Request(h wire.FrameHeader, _ []byte, _ bool) {
	cl.SendError(h.ID, wire.Errorf(wire.NotFound, "a client offers no functions"))
}

// RequestLarge implements [rpc.Owner].
func (cl *clientLink) RequestLarge(h wire.FrameHeader, _ *link.Large) { cl.Request(h, nil, false) }

// Oversized implements [rpc.Owner].
func (cl *clientLink) Oversized(h wire.FrameHeader, size int64) {
	cl.SendError(h.ID, wire.Errorf(wire.ResourceExhausted, "the frame has %d bytes, more than this client takes", size))
}

// Cancel implements [rpc.Owner]: a client runs no requests.
func (cl *clientLink) Cancel(uint64) {}

// Credit implements [rpc.Owner]: a client sends no items.
func (cl *clientLink) Credit(uint64, uint64, uint64) {}

// Renew implements [rpc.Owner]: a client holds no results for other nodes.
func (cl *clientLink) Renew(wire.Token, time.Duration) {}

// Release implements [rpc.Owner]: see Renew.
func (cl *clientLink) Release(wire.Token) {}

// Gossip implements [rpc.Owner]: nodes do not gossip with clients.
func (cl *clientLink) Gossip(*wire.Gossip, int) {}

// Others implements [rpc.Owner].
func (cl *clientLink) Others(urls []string) {
	cl.conn.setReferrals(cl.url, cl.RemoteHello().Cluster, urls)
}

// Idle implements [rpc.Owner]: it closes a link that was abandoned when no call waits on it.
func (cl *clientLink) Idle() {
	if cl.Pending() == 0 {
		cl.Link.BeginClose(link.StatusNormal, "")
	}
}

// ActivityResumed implements [rpc.Owner]: serve looks for silence itself.
func (cl *clientLink) ActivityResumed() {}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
