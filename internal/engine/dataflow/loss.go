package dataflow

import (
	"context"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// A loss says why the coordinator has given up on a leased result.
type loss struct {
	cluster *cluster.Cluster
	holder  string // id
	expired bool   // the holder responded that it does not have the result
}

// String completes "the result …" in an error message. l is nil for a result that was released. Only a node that is
// dead by now is said to have taken the result with it.
func (l *loss) String() string {
	if l == nil {
		return "was already released"
	}
	name := l.cluster.NodeName(l.holder)
	switch state := l.cluster.StateOf(l.holder); {
	case state == gossip.Dead:
		return fmt.Sprintf("was lost with node %q", name)
	case state == gossip.Left:
		return fmt.Sprintf("was not handed over when node %q drained", name)
	case l.expired:
		return fmt.Sprintf("has expired on node %q", name)
	}
	return fmt.Sprintf("is unreachable on node %q", name)
}

// confirmLoss finds out whether a result that a consumer could not fetch is gone. The consumer may only have lacked a
// route, or have met a migration. It returns nil if the consumer should try again.
func (t *Table) confirmLoss(ctx context.Context, r *Record, lease *wire.Lease) *loss {
	j := t.job
	confirmed := &loss{cluster: t.leases.Cluster, holder: lease.Node}
	pause := minPause
	for attempt := 0; attempt < t.holderAttempts(r, lease) && ctx.Err() == nil && !confirmed.expired; attempt++ {
		if attempt > 0 {
			j.Waits.Wait(ctx, job.Until{Poll: pause})
			pause = min(2*pause, maxPause)
		}
		err := t.leases.Probe(ctx, lease)
		if state := t.get(r); state.lease() != lease { // a migration has moved it
			return nil
		}
		if err == nil {
			t.bringCloser(ctx, r, lease)
			return nil
		}
		confirmed.expired = errors.Is(err, resultstore.ErrGone)
	}
	return confirmed
}

// maxDrainingAttempts limits the attempts to reach a node that has left. Nothing tells when it has stopped, and it
// accepts no new connection, so waiting for long is futile.
const maxDrainingAttempts = 4

// holderAttempts returns how often to try to reach the holder of a lease, given what is known about it now.
func (t *Table) holderAttempts(r *Record, lease *wire.Lease) int {
	switch state := t.leases.Cluster.StateOf(lease.Node); {
	case state == gossip.Dead:
		return 0
	case state == gossip.Left: // it may be the only provider, so that a rerun would fail
		return maxDrainingAttempts
	case !t.get(r).idempotent: // there is nothing else to try
		return maxHolderAttempts
	case state == gossip.Suspect:
		return 0
	}
	return 1
}

// bringCloser moves a result that a consumer could not fetch to this node, to which the consumer's node has a route. If
// that is not possible, it gives the routes some time to recover.
func (t *Table) bringCloser(ctx context.Context, r *Record, lease *wire.Lease) {
	j := t.job
	moved := lease.Node != j.Node.ID && t.reserve(lease) && t.move(ctx, r, lease)
	if !moved {
		j.Waits.Wait(ctx, job.Until{Poll: maxPause / 2})
	}
}
