package rpc

import "context"

// An input stream is in lockstep if its items arrive one at a time, usually because the caller waits for a response to each.
// Its function then reads them from the link itself, which saves waking it; see [link.Link.ReadUntil].

// InLockstep reports whether a function is busy with an item of such a stream, and so will read next.
func (p *Peer) InLockstep() bool {
	r := p.readsNext.Load()
	return r != nil && !r.closed.Load()
}

// noteItem is called before an item is queued.
func (r *InputReceiver) noteItem() {
	if r.lockstep.Load() {
		r.peer.readsNext.Store(r)
	}
}

// readInLockstep is called before the function waits for an item. It reports whether one has probably arrived.
func (r *InputReceiver) readInLockstep(ctx context.Context) bool {
	r.lockstep.Store(r.taken == 1)
	r.taken = 0
	r.leaveLockstep()
	r.peer.Link.ReadUntil(ctx, r.queue.Arrived())
	select {
	case <-r.queue.Arrived():
		return true
	default:
		return false
	}
}

func (r *InputReceiver) leaveLockstep() { r.peer.readsNext.CompareAndSwap(r, nil) }
