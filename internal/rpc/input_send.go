package rpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// A WaitObserver is a [wire.Source] that needs to know whether the function is waiting for an item. A call
// of Next does not show that if the function runs on another node, because items are sent ahead.
type WaitObserver interface {
	// SetWaiting is first called before Next. It must not block.
	SetWaiting(waiting bool)
}

// ErrNotSent means that the call has ended, or that it will because the link is lost.
var ErrNotSent = errors.New("the call has ended")

// An InputWriter connects an [InputSender] to its protocol, which identifies a call by an ID. Its methods are called
// one at a time.
type InputWriter[ID any] interface {
	// WriteItem sends item n, and returns the credit that this used. Its error is [ErrNotSent], or says what is wrong
	// with the item.
	WriteItem(ctx context.Context, id ID, n int64, item codec.Value) (cost int64, err error)
	// WriteEnd completes the stream.
	WriteEnd(ctx context.Context, id ID, items int64)
	// Abort fails the call with e and cancels it, which the function cannot mistake for the end of its input.
	Abort(id ID, e *rpcerr.Error)
	// Discard drops the messages that are still queued.
	Discard()
}

// InputSender sends the input stream of an outgoing call, in either protocol. It claims the stream when the first
// credit arrives, so a call that is rejected or lost before then can be retried. It is safe for concurrent use.
type InputSender[ID any] struct {
	writer  InputWriter[ID]
	input   *wire.Input
	ctx     context.Context // canceled by Stop
	cancel  context.CancelFunc
	credit  *flow.Credit
	running sync.WaitGroup
	pulled  atomic.Bool // set under mu

	// awaits keeps the call running if the source fails, because a generated client gets results beside an error.
	awaits bool

	mu       sync.Mutex
	observer WaitObserver // the claimed source, if it is one
	stopped  bool
}

// NewInputSender returns the sender for one attempt of a call. The caller must stop it when that has ended.
func NewInputSender[ID any](ctx context.Context, input *wire.Input, w InputWriter[ID]) *InputSender[ID] {
	ctx, cancel := context.WithCancel(ctx) //nolint:gosec // Stop calls it
	return &InputSender[ID]{writer: w, input: input, ctx: ctx, cancel: cancel, credit: flow.NewByteCredit()}
}

// Grant adds credit for call id, and starts sending on the first call. A credit of 0 reports that the
// function is waiting. It does not block.
func (s *InputSender[ID]) Grant(id ID, credit int64) {
	s.credit.Add(flow.Amount{Bytes: credit})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	first := !s.pulled.Swap(true)
	var source wire.Source
	if first {
		source = s.input.Claim()
		s.observer, _ = source.(WaitObserver)
	}
	if s.observer != nil {
		s.observer.SetWaiting(credit == 0)
	}
	if !first {
		return
	}
	s.running.Go(func() {
		if err := s.send(id, source); err != nil && s.ctx.Err() == nil {
			s.writer.Abort(id, err)
		}
	})
}

// send sends the items of source, which may be nil, and then the end.
func (s *InputSender[ID]) send(id ID, source wire.Source) *rpcerr.Error {
	if source == nil {
		return wire.ErrInputClaimed()
	}
	s.input.BeginRead()
	if !s.credit.Wait(s.ctx) {
		return nil
	}
	var count int64
	var rejected error
	err := chunk.Push(s.ctx, source, func(item codec.Value) error {
		count++
		rejected = s.sendItem(id, count-1, item)
		return rejected
	})
	switch {
	case errors.Is(err, ErrNotSent):
	case err != nil && rejected == nil && s.awaits:
		s.writer.WriteEnd(s.ctx, id, wire.FailedInput)
	case err != nil:
		return frameError(err).WithExecuted(rpcerr.ExecutedYes)
	default:
		s.input.MarkEnded()
		s.writer.WriteEnd(s.ctx, id, count)
	}
	return nil
}

// sendItem sends an item, for which there is credit, and waits until there is credit for the next. The source should
// not run ahead without it.
func (s *InputSender[ID]) sendItem(id ID, n int64, item codec.Value) error {
	cost, err := s.writer.WriteItem(s.ctx, id, n, item)
	if err != nil {
		return err
	}
	s.credit.Spend(s.ctx, cost) // does not wait
	if !s.credit.Wait(s.ctx) {
		return ErrNotSent
	}
	return nil
}

// Pulled reports whether the receiver has granted credit, which proves that the function runs. s may be nil.
func (s *InputSender[ID]) Pulled() bool { return s != nil && s.pulled.Load() }

// Stop ends the sending and drops the queued items. Pulled no longer changes afterwards. s may be nil.
func (s *InputSender[ID]) Stop() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
	s.writer.Discard()
}
