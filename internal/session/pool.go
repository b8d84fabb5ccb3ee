package session

import (
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/wire"
)

// contextMemory is the context of a request, and of its call if it has only one. A function may keep
// it. If none has seen it, the next request takes the memory again.
type contextMemory struct {
	RequestContext
	scope engine.Scope
}

// callMemory is all else that a plain call needs.
type callMemory struct {
	room wire.RequestBuffer
	engine.Memory
}

// keptBuffer bounds the messages and the results whose buffers are used again.
const keptBuffer = 16 << 10

// newPendingRequest returns a request with all the memory that a plain call needs.
func (n *Manager) newPendingRequest() *pendingRequest {
	r, ok := n.spare.Get().(*pendingRequest)
	if !ok {
		r = new(pendingRequest)
	}
	if r.contextMemory == nil {
		r.contextMemory = new(contextMemory)
	}
	if r.callMemory == nil {
		r.callMemory = new(callMemory)
	}
	return r
}

// recycle gives back the memory of a request that has ended and that its session has forgotten, as
// far as nothing can have kept it.
func (r *pendingRequest) recycle() {
	seen := engine.RetainAll
	switch {
	case r.flow != nil:
	case r.exec != nil:
		seen = r.exec.Retains(keptBuffer)
	case r.passed.Load() != notPassed:
		seen = engine.Retained{} // only other nodes have seen it
	}
	r.buffer, r.result = clipped(r.buffer), clipped(r.result)
	if r.scope.Detach(); seen.Context || r.delegated || !r.Reset() {
		r.contextMemory = nil
	}
	if seen.Call || len(r.message) > keptBuffer {
		r.callMemory = nil // an idle node must not hold the values that it refers to
	}
	if seen.Arguments {
		r.buffer = nil
	}
	if seen.Result {
		r.result = nil
	}
	r.passage.Reset()
	n := r.session.manager
	r.requestState = requestState{}
	n.spare.Put(r)
}

// clipped returns an empty buffer with the memory of b, or nil if that is too large to be kept.
func clipped(b []byte) []byte {
	if cap(b) > keptBuffer {
		return nil
	}
	return b[:0]
}
