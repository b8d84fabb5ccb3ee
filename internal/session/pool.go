package session

import (
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/poison"
)

// contexts holds the context of a request and that of its single call in one allocation. Application code may
// keep them, like the request's message, so both are reused only if none has seen them.
type contexts struct {
	requestContext
	scope engine.Scope
}

// maxKeptMessage is the capacity above which a message's memory is not reused.
const maxKeptMessage = 4 << 10

// newPendingRequest returns an empty request.
func (m *Manager) newPendingRequest() *pendingRequest {
	r, ok := m.requestPool.Get().(*pendingRequest)
	if !ok {
		r = new(pendingRequest)
	}
	if r.contexts == nil {
		r.contexts = new(contexts)
	}
	return r
}

// recycle returns a finished, unregistered request to the pool if nothing can refer to it any more.
func (r *pendingRequest) recycle() {
	if r.exec != nil && !r.exec.Confined() {
		return
	}
	m, contexts, message := r.session.manager, r.contexts, r.message
	private := r.exec != nil && r.exec.Private() && r.undelegate == nil && contexts.reset()
	*r = pendingRequest{}
	if private {
		r.contexts, contexts.scope = contexts, engine.Scope{}
		if poison.Bytes(message); cap(message) <= maxKeptMessage {
			r.message = message[:0]
		}
	}
	poison.Put(&m.requestPool, r)
}
