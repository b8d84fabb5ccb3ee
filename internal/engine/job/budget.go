package job

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Budget charges a request's results to its client, so that one that reads slowly cannot fill the node's memory.
//
// A single command holds its reservation until the response; see TryHold. A command of a graph has one only while it
// runs, and the graph accounts for the result afterwards: if it stayed reserved, the graph would wait for its own end.
type Budget struct {
	job  *Job
	held atomic.Pointer[admission.Reservation] // of a single command

	// Set by ChargeResponse.
	response int64 // bytes charged to the client's quota
	unread   bool  // they also count as unread results
}

// charged reports whether the results count against a client's budget. Nested requests are exempt, because they
// belong to work already admitted.
func (b *Budget) charged() bool { return b.job.Origin.Quota != nil && !b.job.Origin.nested }

// reserves reports whether calls need a reservation. A stream does not, because it has flow control.
func (b *Budget) reserves() bool { return b.charged() && !b.job.Request.Stream }

// TryReserve reserves budget for a result of function, and reports false if the client has none left. The
// reservation may be nil.
func (b *Budget) TryReserve(function string) (*admission.Reservation, bool) {
	if !b.reserves() {
		return nil, true
	}
	return b.job.Admission.TryReserveResult(b.job.Origin.Quota, function)
}

// Reserve is like TryReserve, but waits. It fails only if ctx is done.
func (b *Budget) Reserve(ctx context.Context, function string) (*admission.Reservation, error) {
	if !b.reserves() {
		return nil, nil
	}
	r := b.job.Admission.ReserveResult(b.job.Origin.Quota, function)
	if r == nil {
		return nil, nil
	}
	b.job.Waits.Wait(ctx, Until{Event: r.Granted()})
	if ctx.Err() != nil {
		r.Release()
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	return r, nil
}

// TryHold makes sure that a single command has budget for its result, and reports false if the client has none left.
// A reservation expires, so a command that has waited asks again. For a graph TryHold does nothing.
func (b *Budget) TryHold() bool {
	if !b.reserves() || !b.job.IsSingle() || !b.held.Load().Empty() {
		return true
	}
	r, ok := b.TryReserve(b.job.Request.Commands[0].Function)
	if ok {
		b.swap(r).Release()
	}
	return ok
}

// Hold waits for the budget that TryHold could not get. It fails only if ctx is done.
func (b *Budget) Hold(ctx context.Context) error {
	r, err := b.Reserve(ctx, b.job.Request.Commands[0].Function)
	if err != nil {
		return err
	}
	b.swap(r).Release()
	return nil
}

// swap replaces the held reservation. It saves the atomic write for the many calls that have none.
func (b *Budget) swap(r *admission.Reservation) *admission.Reservation {
	if r == nil && b.held.Load() == nil {
		return nil
	}
	return b.held.Swap(r)
}

// Record records the size of a function's result, if that is in this node's memory. Later reservations expect as much.
func (b *Budget) Record(function string, v codec.Value) {
	if !b.job.Request.Stream && wire.LeaseOf(v) == nil {
		b.job.Admission.RecordResult(function, int64(len(v.Bytes())))
	}
}

// ChargeResponse replaces the held reservation with a charge for a response, which lasts until ReleaseResponse. Its
// results have size bytes, of which a graph has already charged some. It returns the whole charge.
func (b *Budget) ChargeResponse(size, charged int64) int64 {
	j := b.job
	b.response = charged
	if j.Admission.IsLargeResult(size) {
		b.response = size + int64(j.Request.Size) // a large response keeps the request's message alive
		j.Admission.AddBytes(j.Origin.Quota, b.response-charged)
		b.unread = b.charged()
	}
	if b.unread {
		j.Admission.AddUnread(j.Origin.Quota, b.response)
	}
	b.swap(nil).Finish(size)
	return b.response
}

// ReleaseResponse undoes ChargeResponse.
func (b *Budget) ReleaseResponse() {
	j := b.job
	if b.response > 0 {
		j.Admission.AddBytes(j.Origin.Quota, -b.response)
	}
	if b.unread {
		j.Admission.AddUnread(j.Origin.Quota, -b.response)
	}
}

// Close releases what a canceled attempt has reserved since the response.
func (b *Budget) Close() { b.swap(nil).Release() }
