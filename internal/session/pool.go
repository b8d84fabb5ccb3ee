package session

import (
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/poison"
)

// contexts holds the context of a request and that of its single call in one allocation. Like the
// request's message, they are never reused, because application code may keep them.
type contexts struct {
	requestContext
	scope engine.Scope
}

// newPendingRequest returns an empty request with new contexts.
func (m *Manager) newPendingRequest() *pendingRequest {
	r, ok := m.requestPool.Get().(*pendingRequest)
	if !ok {
		r = new(pendingRequest)
	}
	r.contexts = new(contexts)
	return r
}

// recycle returns a finished, unregistered request to the pool if nothing can refer to it any more.
func (r *pendingRequest) recycle() {
	if r.exec != nil && !r.exec.Confined() {
		return
	}
	m := r.session.manager
	*r = pendingRequest{}
	poison.Put(&m.requestPool, r)
}
