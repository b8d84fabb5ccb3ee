package departure

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A Departure describes how a provider went away.
type Departure struct {
	Crashed bool // this node observed the provider's death, and gossip still lists the provider as dead

	node  string // the name of the provider, or of the node of its worker
	cause wire.DepartureCause
	since time.Time
}

// String explains to a caller why a shard is missing.
func (d Departure) String() string {
	switch d.cause {
	case wire.NodeDied:
		return fmt.Sprintf("its last provider, node %q, has died", d.node)
	case wire.WorkerExited:
		return fmt.Sprintf("its last provider, a worker of node %q, has exited", d.node)
	case wire.WorkerRestarting:
		return fmt.Sprintf("a worker of node %q that provided it has exited, and is restarting", d.node)
	default:
		return fmt.Sprintf("its last provider, node %q, has stopped", d.node)
	}
}

// reason returns the cause as in [observe.Activity.Lost].
func (d Departure) reason() string {
	switch d.cause {
	case wire.NodeDied:
		return "died"
	case wire.WorkerDisconnected:
		return "disconnected"
	case wire.WorkerExited, wire.OffersWithdrawn:
		return "unregistered"
	default:
		return "left"
	}
}

func (d Departure) restarting() bool { return d.cause == wire.WorkerRestarting }

// RestartingSince returns when the provider's worker exited if it is being started again, and otherwise the zero time.
func (d Departure) RestartingSince() time.Time {
	if !d.restarting() {
		return time.Time{}
	}
	return d.since
}

// bestExplanation chooses between two departures that both had a shard. It prefers a restart, then a crash, and then
// the later departure. The result has Crashed set if either departure has.
func bestExplanation(a, b Departure) Departure {
	var preferB bool
	switch {
	case a.restarting() != b.restarting():
		preferB = b.restarting()
	case a.Crashed != b.Crashed && !a.restarting():
		preferB = b.Crashed
	default:
		preferB = b.since.After(a.since)
	}
	best := a
	if preferB {
		best = b
	}
	best.Crashed = a.Crashed || b.Crashed
	return best
}
