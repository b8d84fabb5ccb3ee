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

// A loss records why the coordinator has given up on a leased result.
type loss struct {
	cluster *cluster.Cluster
	holder  string // the ID of the node that held the result
	expired bool   // the holder responded that it does not have the result
}

// String completes "the result …" in an error message. l is nil for a result that was released. The text depends on the
// holder's current state, so that a node that is merely unreachable is not reported as lost.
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

// confirmLoss asks the holder whether a result that a consumer could not fetch is really gone. A failed fetch is no
// proof: the consumer's node may have had no route to the holder, or a migration may just have moved the result.
//
// confirmLoss returns nil if the result still exists, and the consumer should try again. It returns a loss if the
// holder no longer has the result, if the attempts that holderAttempts allows have failed, or if ctx is done.
func (t *Table) confirmLoss(ctx context.Context, r *Record, lease *wire.Lease) *loss {
	j := t.job
	confirmed := &loss{cluster: t.leases.Cluster, holder: lease.Node}
	pause := minPause
	for attempt := 0; attempt < t.holderAttempts(r, lease) && ctx.Err() == nil; attempt++ {
		if attempt > 0 {
			j.Waits.Wait(ctx, job.Until{Poll: pause})
			pause = min(2*pause, maxPause)
		}
		err := t.leases.Probe(ctx, lease)
		if state := t.get(r); state.lease() != lease { // a migration has moved the result
			return nil
		}
		if err == nil {
			t.makeReachable(ctx, r, lease)
			return nil
		}
		if errors.Is(err, resultstore.ErrGone) {
			confirmed.expired = true
			break
		}
	}
	return confirmed
}

// maxDrainingAttempts limits the attempts to reach a holder that has left the cluster and is draining. Such a node
// accepts no new connection and does not announce when it stops, so waiting for long is futile.
const maxDrainingAttempts = 4

// holderAttempts returns how often to try to reach the holder of a lease, given the holder's current state. The less a
// recomputation is likely to help, the more attempts are worthwhile.
func (t *Table) holderAttempts(r *Record, lease *wire.Lease) int {
	switch state := t.leases.Cluster.StateOf(lease.Node); {
	case state == gossip.Dead:
		return 0
	case state == gossip.Left: // the holder may be the only provider, in which case a rerun would fail
		return maxDrainingAttempts
	case !t.get(r).idempotent: // a rerun is not allowed, so keep trying until the lease has expired
		return maxHolderAttempts
	case state == gossip.Suspect: // the holder is probably down, and a rerun is allowed
		return 0
	}
	return 1
}

// makeReachable handles a result that the coordinator can reach, but a consumer could not. It moves the result to the
// coordinator, to which the consumer's node has a route. If the result is here already or cannot be moved,
// makeReachable pauses to let the routes recover.
func (t *Table) makeReachable(ctx context.Context, r *Record, lease *wire.Lease) {
	j := t.job
	moved := false
	if lease.Node != j.Node.ID {
		// move releases this reservation of memory.
		if reserved := t.reserve(lease); reserved {
			moved = t.move(ctx, r, lease)
		}
	}
	if !moved {
		j.Waits.Wait(ctx, job.Until{Poll: maxPause / 2})
	}
}
