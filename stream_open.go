package mpreg

import (
	"context"
	"iter"
	"runtime"
	"sync/atomic"
	"time"
	"weak"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A function that returns a stream and an error is called before the loop over its stream, but a transport and its
// interceptors need one stack for the whole call. So the call runs on a goroutine of its own. When the stream opens, that
// goroutine lends its receive loop to the caller's loop and waits, so that no item has to pass between goroutines.

// A streamHandoff connects the goroutine of a call to the loop over its stream.
type streamHandoff struct {
	opened   chan struct{}     // closed when the function has returned its stream
	receive  chan func() error // passes the receive loop to the caller's loop
	received chan error        // passes its result back; has capacity 1
	claimed  weak.Pointer[loopClaim]

	ended    chan struct{} // closed when the call has returned; guards the fields below
	result   Value
	err      error
	panicked any // of an interceptor
}

// A loopClaim admits one loop. Only the sequence refers to it, so it becomes garbage when nobody can loop any more.
type loopClaim struct {
	taken atomic.Bool
	_     *byte // a small object without pointers may share an allocation, and outlive its last reference
}

// dropCheckInterval is how often a call that waits for its loop checks whether the sequence is garbage. runtime.AddCleanup
// cannot report that, because it must not touch the channels of a synctest bubble.
const dropCheckInterval = time.Second

// openStream calls fn, and returns once that has returned a stream or failed. The sequence allows one loop. The call ends with
// that loop, when ctx is done, or when the sequence is garbage.
func (c *Client) openStream(ctx context.Context, fn string, args []any, reuseItems bool) (iter.Seq2[Value, error], error) {
	claim := new(loopClaim)
	h := &streamHandoff{
		opened: make(chan struct{}), receive: make(chan func() error), received: make(chan error, 1), ended: make(chan struct{}),
		claimed: weak.Make(claim),
	}
	s := &streamState{handoff: h}
	go func() {
		defer close(h.ended)
		defer func() { h.panicked = recover() }()
		h.err = errInterceptorExited
		h.result, h.err = c.callStream(ctx, s, fn, args, reuseItems)
	}()
	select {
	case <-h.opened:
	case <-h.ended:
		if err := h.outcome(); err != nil && !s.opened {
			return nil, err
		}
	}
	return func(yield func(Value, error) bool) {
		if claim.taken.Swap(true) {
			yield(Value{}, newError(InvalidRequest, ExecutedYes, "the stream has been read already; call the function again").at(fn, fn, ""))
			return
		}
		defer runtime.KeepAlive(claim)
		s.yield = yield
		h.runLoop()
		err := h.outcome()
		s.finish(fn, h.result, err)
	}, nil
}

var errInterceptorExited = rpcerr.Export(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "an interceptor called runtime.Goexit"))

// runLoop passes the items to the loop, unless the call has ended without it.
func (h *streamHandoff) runLoop() {
	select {
	case receive := <-h.receive:
		err := errLoopExited // remains if the loop's body panics
		defer func() { h.received <- err }()
		err = receive()
	case <-h.ended:
	}
}

// outcome waits for the call to end, and returns its error.
func (h *streamHandoff) outcome() error {
	<-h.ended
	if h.panicked != nil {
		panic(h.panicked)
	}
	return h.err
}

// Open implements [rpc.Opener].
func (in *clientReceiver) Open(ctx context.Context, receive func() error) error {
	s := in.call.stream
	h := s.handoff
	s.opened = true
	close(h.opened)
	check := time.NewTicker(dropCheckInterval)
	defer check.Stop()
	for {
		select {
		case h.receive <- receive:
			check.Stop()
			return <-h.received
		case <-ctx.Done():
			return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
		case <-check.C:
			if h.claimed.Value() == nil {
				return errLoopExited
			}
		}
	}
}
