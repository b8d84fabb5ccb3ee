package worker

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// callWhileOwner runs an attempt at the worker of the slot s, and ends a sharded stream if that worker loses its key.
//
// Each key of a sharded function is owned by one worker, and can move when workers join or leave the group. A stream
// that stayed at the old owner could wait forever for calls that now go to the new owner. So once its key has moved,
// the stream gets DrainTimeout to finish, and is then canceled. Calls that are not sharded, or that have no stream in
// either direction, are not watched.
func (g *group) callWhileOwner(ctx context.Context, s *slot, call *callState) (codec.Value, *rpcerr.Error) {
	m := s.member
	if !call.owned || !call.streams() {
		return m.worker.call(ctx, s, call)
	}
	key := call.Key
	ownership := registry.Ownership{
		Owns:    func() bool { return m.owns(key) },
		Changed: g.nextChange,
		Recheck: time.Second, // keys also move when a worker stops or resumes responding
	}
	streams := registry.Streams{Input: wire.InputOf(call.Args...), Results: call.Emit != nil}
	ctx, stop := ownership.Watch(ctx, m.worker.node.Config.DrainTimeout, streams)
	v, err := m.worker.call(ctx, s, call)
	if moved := stop(err == nil); moved != nil {
		// Discard the outcome: a canceled function may return as if its stream were complete.
		return codec.Value{}, moved
	}
	return v, err
}

// owns reports whether the member's worker owns a key.
func (m *member) owns(key uint64) bool {
	g := m.group
	g.mu.Lock()
	defer g.mu.Unlock()
	owner := g.ownerFor(slotRequest{Entrant: admission.Entrant{Key: key}, owned: true})
	return owner != nil && owner.worker == m.worker
}

// nextChange returns a channel that is closed when a worker next joins or leaves the group.
func (g *group) nextChange() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.changed == nil {
		g.changed = make(chan struct{})
	}
	return g.changed
}

// signalChange wakes the streams that wait on nextChange. The caller holds g.mu.
func (g *group) signalChange() {
	if g.changed != nil {
		close(g.changed)
		g.changed = nil
	}
}
