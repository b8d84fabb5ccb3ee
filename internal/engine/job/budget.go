package job

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Budget charges a request's results to its client, so that one that reads slowly cannot fill the node's memory.
//
// A single command holds its reservation until the response. A command of a graph has one only while it runs, and the
// graph accounts for the result afterwards: if it stayed reserved, the graph would wait for its own end.
//
// Each result is reserved on the node that will hold it. If that node has no quota of the graph's client, it uses the one
// that such graphs share; see quota.
type Budget struct {
	job   *Job
	relay *admission.Quota // of the node that forwarded the request; may be nil
	ahead int64            // the relay's earlier requests that were running, if this one may be handed back; see handBackSize

	used atomic.Bool // held is not nil; it saves the lock for the many requests with small results
	mu   sync.Mutex
	held map[*wire.Command]*admission.Reservation

	// Set by ChargeResponse.
	response int64 // bytes charged to the client's quota
	unread   bool  // they also count as unread results
}

// A Relay is the node that forwarded a request.
type Relay struct {
	Quota    *admission.Quota // of its connection
	InFlight int64            // its requests on this node, including this one
	Resends  bool             // it supports [wire.FeatureResend]
}

// SetRelay must be called before any command of a forwarded request starts.
func (b *Budget) SetRelay(relay Relay) {
	j := b.job
	b.relay = relay.Quota
	if !relay.Resends || relay.InFlight < 2 || !b.mayHandBack() {
		return
	}
	if _, known := j.Admission.ClientResultSize(b.relay, j.Request.Commands[0].Function); !known {
		b.ahead = relay.InFlight - 1
	}
}

// mayHandBack reports whether the request is a plain call whose result goes straight to its coordinator.
func (b *Budget) mayHandBack() bool {
	j := b.job
	return j.Origin.Hops == 1 && j.IsSingle() && !j.Request.Stream && j.Request.LeaseThreshold == 0
}

// handBackSize returns the size of the function's results if they have turned out to be large since the call arrived, and
// otherwise 0. The relay then has no reservation for it. Those of its calls that would fit one client's budget go ahead.
func (b *Budget) handBackSize(cmd *wire.Command) int64 {
	if b.ahead == 0 {
		return 0
	}
	size, _ := b.job.Admission.ClientResultSize(b.relay, cmd.Function)
	if b.relay.Fits(b.ahead*size) || b.job.Request.Input() != nil {
		return 0
	}
	return size
}

// Expect makes later reservations for cmd expect a result of this size.
func (b *Budget) Expect(cmd *wire.Command, size int64) {
	size = min(size, b.job.Node.Config.MaxInFlightBytes) // it comes from another node
	quota, _ := b.quota()
	b.job.Admission.LearnResult(quota, admission.Result{Function: cmd.Function, Size: size})
}

// reader returns the quota of whoever reads the response from a connection, or nil. Nested requests have none.
func (b *Budget) reader() *admission.Quota {
	switch origin := &b.job.Origin; {
	case origin.nested:
		return nil
	case origin.Quota != nil:
		return origin.Quota
	}
	return b.relay
}

// quota returns the quota against which results are reserved and learned, or nil. reserves reports whether calls need a
// reservation.
func (b *Budget) quota() (quota *admission.Quota, reserves bool) {
	j := b.job
	reader := b.reader()
	partOfGraph := !j.IsSingle() || j.Request.LeaseThreshold > 0
	switch {
	case reader != nil && b.relay == nil: // a client of this node
		return reader, true
	case b.relay != nil && b.relay.Congested():
		return reader, true
	case partOfGraph: // in process, or forwarded with results that stay here
		return j.Admission.GraphQuota(j.Request.Nesting.Depth()), true
	}
	// A relay has reserved for each of its clients, who must not delay each other here. A single call in process is limited
	// by its caller.
	return reader, false
}

// streams reports whether the result of cmd is a stream. That needs no reservation, because it has flow control.
func (b *Budget) streams(cmd *wire.Command) bool {
	j := b.job
	return j.Request.Stream && (j.IsSingle() || cmd.Name == j.Request.Commands[j.Plan.Results[0]].Name)
}

// TryReserve reserves budget for the result of cmd, and reports false if the client has none left. It gives up any
// earlier reservation of cmd.
func (b *Budget) TryReserve(cmd *wire.Command) bool {
	b.Release(cmd)
	quota, reserves := b.quota()
	if !reserves || b.streams(cmd) {
		return true
	}
	r, ok := b.job.Admission.TryReserveResult(quota, cmd.Function)
	b.hold(cmd, r)
	return ok
}

// Reserve waits for the budget that TryReserve or TryStart could not get. It fails if ctx is done, or if the call must wait
// on its relay instead.
func (b *Budget) Reserve(ctx context.Context, cmd *wire.Command) *rpcerr.Error {
	b.Release(cmd)
	if size := b.handBackSize(cmd); size > 0 {
		return wire.ResendError(size)
	}
	quota, _ := b.quota()
	r, ready := b.job.Admission.ReserveResult(quota, cmd.Function)
	if !ready {
		b.job.Waits.Wait(ctx, Until{Event: r.Granted()})
	}
	if ctx.Err() != nil {
		r.Release()
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	b.hold(cmd, r)
	return nil
}

// TryStart is like TryReserve for a command that may have waited for a concurrency limit since it reserved.
func (b *Budget) TryStart(cmd *wire.Command) bool {
	if b.handBackSize(cmd) > 0 {
		return false
	}
	if b.reservation(cmd).TryStart() {
		return true
	}
	if !b.TryReserve(cmd) {
		return false
	}
	r := b.reservation(cmd)
	return r == nil || r.TryStart()
}

// Release releases the reservation of cmd, if it has one.
func (b *Budget) Release(cmd *wire.Command) {
	if !b.used.Load() {
		return
	}
	b.mu.Lock()
	r := b.held[cmd]
	delete(b.held, cmd)
	b.mu.Unlock()
	r.Release()
}

// hold stores the reservation of cmd, which may be nil.
func (b *Budget) hold(cmd *wire.Command, r *admission.Reservation) {
	if r == nil {
		return
	}
	b.mu.Lock()
	if b.held == nil {
		b.held = make(map[*wire.Command]*admission.Reservation)
		b.used.Store(true)
	}
	other := b.held[cmd] // of a hedged attempt
	b.held[cmd] = r
	b.mu.Unlock()
	other.Release()
}

// reservation returns the reservation of cmd, or nil.
func (b *Budget) reservation(cmd *wire.Command) *admission.Reservation {
	if !b.used.Load() {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held[cmd]
}

// Record records the result of cmd, if that is in this node's memory. Later reservations expect a similar one.
func (b *Budget) Record(cmd *wire.Command, v codec.Value, elapsed time.Duration) {
	if !b.streams(cmd) && wire.LeaseOf(v) == nil {
		quota, _ := b.quota()
		b.job.Admission.LearnResult(quota, admission.Result{
			Function: cmd.Function, Size: int64(len(v.Bytes())), Elapsed: elapsed, Reservation: b.reservation(cmd),
		})
	}
}

// ChargeResponse replaces the reservations with a charge for a response, which lasts until ReleaseResponse. Its
// results have size bytes, of which a graph has already charged some. It returns the whole charge.
func (b *Budget) ChargeResponse(size, charged int64) int64 {
	j := b.job
	b.response = charged
	if j.Admission.IsLargeResult(size) {
		b.response = size + int64(j.Request.Size) // a large response keeps the request's message alive
		j.Admission.AddBytes(j.Origin.Quota, b.response-charged)
		b.unread = b.reader() != nil
	}
	if b.unread {
		j.Admission.AddUnread(b.reader(), b.response)
	}
	b.Close()
	return b.response
}

// ReleaseResponse undoes ChargeResponse.
func (b *Budget) ReleaseResponse() {
	j := b.job
	if b.response > 0 {
		j.Admission.AddBytes(j.Origin.Quota, -b.response)
	}
	if b.unread {
		j.Admission.AddUnread(b.reader(), -b.response)
	}
}

// Close releases all reservations. A canceled attempt may make one even after the response.
func (b *Budget) Close() {
	if !b.used.Load() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.held {
		r.Release()
	}
	clear(b.held)
}
