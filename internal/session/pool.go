package session

import (
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxPooledBytes is the size of the largest message or result buffer that is reused.
const maxPooledBytes = 16 << 10

// contextMemory holds the contexts of a request and of its single call. A function may retain them,
// so they are reused only if no function saw them.
type contextMemory struct {
	requestContext
	scope engine.Scope
}

// callMemory holds the other reusable state of a single call.
type callMemory struct {
	decodeBuffer wire.RequestBuffer
	engine.Memory
}

// newPendingRequest returns a pooled request with the memory for a single call.
func (m *Manager) newPendingRequest() *pendingRequest {
	r, ok := m.requestPool.Get().(*pendingRequest)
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

// recycle returns a finished, unregistered request to the pool, without the parts that may still be
// referenced.
func (r *pendingRequest) recycle() {
	retained := engine.RetainAll
	switch {
	case r.window != nil:
	case r.exec != nil:
		retained = r.exec.Retains(maxPooledBytes)
	case r.relayState.Load() != notRelayed:
		retained = engine.Retained{} // only other nodes have seen it
	}
	r.buffer, r.result = reusable(r.buffer), reusable(r.result)
	r.scope.Detach()
	if retained.Context || r.delegated || !r.reset() {
		r.contextMemory = nil
	}
	if retained.Call || len(r.message) > maxPooledBytes {
		r.callMemory = nil // an idle node must not keep its values alive
	}
	if retained.Arguments {
		r.buffer = nil
	}
	if retained.Result {
		r.result = nil
	}
	r.relay.Reset()
	m := r.session.manager
	r.requestState = requestState{}
	m.requestPool.Put(r)
}

// reusable returns b emptied, or nil if it is too large to pool.
func reusable(b []byte) []byte {
	if cap(b) > maxPooledBytes {
		return nil
	}
	return b[:0]
}
