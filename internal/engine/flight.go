package engine

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/poison"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A flight is a request to another node for which no goroutine waits. Its response resumes the task, usually
// on the read goroutine of that node's link.
type flight struct {
	task *task
	sent
	index int // in Execution.flights

	// Sending and the response may finish in either order. The second to finish resumes the task.
	finished atomic.Int32

	unsent    bool        // the link was lost before the request was queued
	stopWatch func() bool // ends the watch on a context that may end before the request's; may be nil
	frame     []byte
	large     *link.Large
	err       error

	pending rpc.Pending
}

// messageBuffers hold a request while it is encoded, or a response while it is applied. They are not part of
// the flight, so that a burst of calls shares one, which stays in the CPU cache.
type messageBuffers struct {
	request  outgoing
	response wire.ResponseBuffer
}

func (eng *Engine) messageBuffers() *messageBuffers {
	if b, ok := eng.buffers.Get().(*messageBuffers); ok {
		return b
	}
	return new(messageBuffers)
}

// sent identifies a request that awaits its response. Unlike a flight, it is never reused.
type sent struct {
	ctx  context.Context
	peer *rpc.Peer
	id   uint64
}

// cancel fails the request with the error of ctx, which is done, unless its response has arrived.
func (s sent) cancel(ctx context.Context) {
	notify := !errors.Is(ctx.Err(), context.DeadlineExceeded) // the other node knows the deadline
	s.peer.Cancel(s.id, rpcerr.FromContext(ctx, rpcerr.ExecutedMaybe), notify)
}

// send queues the attempt's request and suspends the task. It reports false, with nothing sent, if sending
// would block.
func (t *task) send() (suspended bool) {
	e, a, on := t.exec, &t.attempt, t.carrier
	via := cluster.MemberOf(a.choice).Link()
	if via == nil || t.waits || t.call.sendItem != nil || t.call.input != nil {
		return false
	}
	f := &t.flight
	*f = flight{task: t, sent: sent{ctx: a.ctx, peer: via.Peer}}
	b := e.engine.messageBuffers()
	r := t.call.forwardRequest(&b.request, a)
	t.extendChain(r, via.Peer)
	id, err := f.peer.Start(a.ctx, &f.pending, r, f)
	b.request = outgoing{}
	poison.Put(&e.engine.buffers, b)
	if f.id = id; err != nil {
		if len(t.chain) > 0 && !mayHaveRun(t.history.failure) && !mayHaveRun(t.previous) {
			t.record.followers.Store(0) // none was ever sent
		}
		if t.cutChain(0); !errors.Is(err, rpc.ErrLostUnsent) {
			return false
		}
		f.unsent = true
	}
	via.MarkUsed()
	t.step = stepReceive
	e.addFlight(f) // only now, so that a CANCEL follows its CALL
	if on.shared {
		e.graph.scheduler.flushLater(via.Peer.Link)
	}
	if f.finished.Add(1) == 2 {
		t.moveToPool()
	}
	if !on.shared {
		via.Peer.Link.FlushFrom(on.reader)
	}
	return true
}

// HandleResponse implements [rpc.ResponseHandler].
func (f *flight) HandleResponse(frame []byte, large *link.Large, err error) {
	t, reader := f.task, f.peer.Link
	f.frame, f.large, f.err = frame, large, err
	if frame != nil && f.finished.Load() == 1 && t.exec.receivesInline(reader) {
		// Only a call with scratch memory is known to be done with its result when the task returns; see SetScratch.
		if len(frame) > cap(t.exec.scratch) {
			f.frame = bytes.Clone(frame)
		}
		t.carrier = carrier{reader: reader}
		reader.RunInline(t)
		return
	}
	if f.frame = bytes.Clone(frame); f.finished.Add(1) == 2 {
		t.moveToPool()
	}
}

// receivesInline reports whether a response may be handled on the read goroutine of its link.
func (j *job) receivesInline(reader *link.Link) bool {
	return !j.blocks && !reader.Stalled() && j.engine.forwardsInline()
}

// receive ends the attempt of a flight.
func (t *task) receive() step {
	e, f, a := t.exec, &t.flight, &t.attempt
	if !e.bare {
		t.carrier.reader.Watch()
	}
	if e.removeFlight(f); f.unsent {
		return stepForward
	}
	if f.large != nil {
		f.frame, f.large = f.large.Join(), nil
	}
	b := e.engine.messageBuffers()
	response, err := (*wire.Response)(nil), f.err
	if err == nil {
		response, err = f.peer.DecodeResponse(&b.response, f.frame)
	}
	a.value, a.err = e.engine.remoteResult(t.call, a, response, err)
	later := t.receiveChain(response)
	b.response.Reset()
	poison.Put(&e.engine.buffers, b)
	e.engine.endAttempt(t.call, a, later)
	return t.attempted()
}

// addFlight arranges for a flight to be canceled when its context is done. A watch on each context would
// cost more than the rest of a relayed call, so whoever cancels the request, the graph or a fan-out calls
// cancelFlights instead. Only a timeout or a tracer can end a context otherwise.
func (e *Execution) addFlight(f *flight) {
	e.mu.Lock()
	f.index, e.flights = len(e.flights), append(e.flights, f)
	e.mu.Unlock()
	if s := f.sent; f.task.cancel != nil || e.node.Options.Tracer != nil {
		f.stopWatch = context.AfterFunc(s.ctx, func() { s.cancel(s.ctx) })
	}
	if ctx := e.doneContext(f.ctx); ctx != nil {
		f.cancel(ctx)
	}
}

func (e *Execution) removeFlight(f *flight) {
	if f.stopWatch != nil {
		f.stopWatch()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	n := len(e.flights) - 1
	last := e.flights[n]
	last.index, e.flights[f.index] = f.index, last
	e.flights[n], e.flights = nil, e.flights[:n]
}

// cancelFlights cancels the flights whose context is done.
func (e *Execution) cancelFlights() {
	e.mu.Lock()
	list := make([]sent, len(e.flights))
	for i, f := range e.flights {
		list[i] = f.sent
	}
	e.mu.Unlock()
	for _, s := range list {
		if ctx := e.doneContext(s.ctx); ctx != nil {
			s.cancel(ctx)
		}
	}
}

// doneContext returns a command's context if that is done, else the request's if that is, else nil. The
// cancellation of the request may not have reached the command yet.
func (e *Execution) doneContext(ctx context.Context) context.Context {
	switch {
	case ctx.Err() != nil:
		return ctx
	case e.graph != nil && e.requestCtx.Err() != nil:
		return e.requestCtx
	}
	return nil
}
