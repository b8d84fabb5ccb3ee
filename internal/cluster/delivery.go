package cluster

import (
	"time"

	"github.com/mpreg/mpreg/internal/link"
)

const (
	// stalledTicks is how long a link receives nothing before it counts as stalled.
	stalledTicks = 4

	// cutTicks is how long a fault must have lasted before a stalled link counts as cut. It exceeds the longest pause
	// that a node survives, because a retry loses the call's progress, and fails if its only provider is paused.
	cutTicks = 7
)

// delivery tracks whether a link still delivers. It counts gossip ticks of about a second, and not time, because this
// process may have been paused itself.
//
// If only the outgoing direction fails, heartbeats keep arriving for 3 s, until the peer finds the link silent. So the
// last byte does not tell when the fault began, but the first unanswered probe does. Unanswered probes alone prove
// nothing, because on a slow link the pongs wait behind other data.
type delivery struct {
	received time.Time // [link.Link.LastFromPeer] as of the last tick
	pongs    uint64    // as of the last tick
	probed   bool      // a probe was sent since the last pong
	pathDown bool      // since the last pong, a dial has failed while the link was silent

	// hasHeartbeats means that the link is the best one, or was when it went silent. A pong may come from a proxy, so it ends
	// the quiet only of the other links, which have no better evidence.
	hasHeartbeats bool

	quietTicks      int // consecutive ticks without new bytes
	unansweredTicks int // consecutive ticks at which a probe had no response
}

// tick records what l has received since the last tick, and reports whether that includes a pong.
func (d *delivery) tick(l *link.Link) (gotPong bool) {
	received, pongs := l.LastFromPeer(), l.Pongs()
	gotPong = pongs != d.pongs
	d.quietTicks++
	if !received.Equal(d.received) || gotPong && !d.hasHeartbeats {
		d.quietTicks = 0
	}
	d.received, d.pongs = received, pongs
	if gotPong {
		d.probed, d.pathDown = false, false
		d.unansweredTicks = 0
	}
	if d.probed {
		d.unansweredTicks++
	}
	return gotPong
}

// isFresh reports whether heartbeats arrive. With jitter, one tick may pass without any.
func (d *delivery) isFresh() bool { return d.quietTicks <= 1 }

func (d *delivery) isStalled() bool { return d.quietTicks >= stalledTicks }

// isCut reports whether the link has been failing for cutTicks. The last heartbeat may precede the fault by a tick.
func (d *delivery) isCut() bool {
	return d.isStalled() && max(d.unansweredTicks, d.quietTicks-1) >= cutTicks
}
