package engine

import (
	"context"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// chargesQuota reports whether the request's results count against a client's budget. Nested requests
// are exempt, because they belong to work already admitted.
func (j *job) chargesQuota() bool { return j.origin.Quota != nil && !j.origin.nested }

// tryReserveResult reserves budget for a result of function, and reports false if the client has none left.
// The reservation may be nil. A stream needs none, because it has flow control.
func (j *job) tryReserveResult(function string) (*admission.Reservation, bool) {
	if !j.chargesQuota() || j.request.Stream {
		return nil, true
	}
	return j.engine.admission.TryReserveResult(j.origin.Quota, function)
}

// reserveResult is like tryReserveResult, but waits. It fails only when ctx is done.
func (c *callState) reserveResult(ctx context.Context) (*admission.Reservation, error) {
	j, function := c.job, c.command().Function
	if r, ok := j.tryReserveResult(function); ok {
		return r, nil
	}
	c.scope.handOffRead()
	return j.awaitReservation(ctx, function)
}

// awaitReservation waits until the client has budget for a result of function.
func (j *job) awaitReservation(ctx context.Context, function string) (*admission.Reservation, error) {
	r := j.engine.admission.ReserveResult(j.origin.Quota, function)
	if r == nil {
		return nil, nil
	}
	select {
	case <-r.Granted():
		return r, nil
	case <-ctx.Done():
		r.Release()
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
}

// withReservation runs a command of a graph within the client's budget for results. Afterwards the
// graph accounts for the result: if it stayed reserved, the graph would wait for its own end.
func (c *callState) withReservation(ctx context.Context, run func() (codec.Value, error)) (v codec.Value, err error) {
	function := c.command().Function
	reservation, err := c.reserveResult(ctx)
	if err != nil {
		return codec.Value{}, err
	}
	defer func() { reservation.Finish(int64(len(v.Bytes()))) }()
	if v, err = run(); err == nil {
		c.job.recordResult(function, v)
	}
	return v, err
}

// recordResult records the size of a function's result, if that is in this node's memory.
func (j *job) recordResult(function string, v codec.Value) {
	if !j.request.Stream && wire.LeaseOf(v) == nil {
		j.engine.admission.RecordResult(function, int64(len(v.Bytes())))
	}
}

// acquireSlot acquires the function's semaphore. During the wait, a single command's reservation may
// expire, or its function may turn out to need one. If the client must first read other results, the
// slot is released meanwhile, so that other clients do not wait for this one.
func (c *callState) acquireSlot(ctx context.Context, sem *admission.Semaphore) error {
	j, function := c.job, c.command().Function
	for {
		if err := sem.Acquire(ctx, &j.node.Counters); err != nil {
			return err
		}
		if !j.chargesQuota() || j.request.Stream || !j.isSingle() || !j.reservation.Load().Empty() {
			return nil
		}
		reservation, ok := j.engine.admission.TryReserveResult(j.origin.Quota, function)
		if ok {
			j.replaceReservation(reservation)
			return nil
		}
		sem.Release()
		reservation, err := c.reserveResult(ctx)
		if err != nil {
			return err
		}
		j.replaceReservation(reservation)
	}
}

// replaceReservation sets the reservation of a single command, and releases the previous one.
func (j *job) replaceReservation(r *admission.Reservation) { j.swapReservation(r).Release() }

// swapReservation saves the atomic write for the many calls that have no reservation.
func (j *job) swapReservation(r *admission.Reservation) *admission.Reservation {
	if r == nil && j.reservation.Load() == nil {
		return nil
	}
	return j.reservation.Swap(r)
}

// chargeResponse accounts for a response until the returned number of bytes is passed to
// releaseResponse. A large response keeps the request's message alive, so that counts too.
func (e *Execution) chargeResponse() (unread int64) {
	controller := e.engine.admission
	size := int64(len(e.single.value.Bytes()))
	if e.graph != nil {
		size = e.heldBytes
	}
	if controller.IsLargeResult(size) {
		unread = size + int64(e.request.Size)
		controller.AddBytes(e.origin.Quota, unread-e.heldBytes)
		e.heldBytes = unread
		if e.chargesQuota() {
			controller.AddUnread(e.origin.Quota, unread)
		}
	}
	e.swapReservation(nil).Finish(size)
	return unread
}

// releaseResponse undoes chargeResponse, and releases the results of a graph.
func (e *Execution) releaseResponse(unread int64) {
	controller := e.engine.admission
	if e.heldBytes > 0 {
		controller.AddBytes(e.origin.Quota, -e.heldBytes)
	}
	if unread > 0 && e.chargesQuota() {
		controller.AddUnread(e.origin.Quota, -unread)
	}
}

// sendItem delivers a stream item, which counts against the client's quota while it waits. For a
// forwarded call only the client's node counts it: here it would block that node's other clients.
func (e *Execution) sendItem(ctx context.Context, command string, v codec.Value) error {
	controller, size := e.engine.admission, int64(len(v.Bytes()))
	if e.origin.Quota != nil && controller.IsLargeResult(size) {
		controller.AddBytes(e.origin.Quota, size)
		defer controller.AddBytes(e.origin.Quota, -size)
	}
	return e.responder.Item(ctx, command, e.items.Add(1)-1, v)
}

// queuedItems charges a client for the items that a worker has sent ahead.
type queuedItems struct {
	controller *admission.Controller

	mu    sync.Mutex
	quota *admission.Quota // nil if there is none, and after release
	bytes int64
}

func (q *queuedItems) add(size int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.quota != nil {
		q.bytes += size
		q.controller.AddBytes(q.quota, size)
	}
}

// release frees the items that were never consumed, and ignores those that still arrive.
func (q *queuedItems) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.controller.AddBytes(q.quota, -q.bytes)
	q.quota, q.bytes = nil, 0
}
