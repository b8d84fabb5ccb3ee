package rpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/link"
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

// inputSender sends the input stream of an outgoing call. It claims the stream when the first credit
// arrives, so a call that is rejected or lost before then can be retried.
type inputSender struct {
	peer    *Peer
	input   *wire.Input
	caller  uint32          // see [link.SendOptions]
	ctx     context.Context // canceled by stop
	cancel  context.CancelFunc
	credit  *flow.Credit
	stream  link.Stream
	running sync.WaitGroup
	pulled  atomic.Bool // the peer has pulled, so the function runs; set under mu

	mu       sync.Mutex
	observer WaitObserver // the claimed source, if it is one
	stopped  bool
}

func newInputSender(ctx context.Context, p *Peer, input *wire.Input, caller uint32) *inputSender {
	s := &inputSender{peer: p, input: input, caller: caller, credit: flow.NewByteCredit()}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

// onPull handles a PULL.
func (p *Peer) onPull(head wire.FrameHeader, body []byte) {
	r, ok := p.slots.get(head.ID)
	if !ok || r.input == nil {
		return
	}
	credit, err := wire.DecodePull(body)
	if err != nil {
		p.failCall(head.ID, p.decodeError("credit", rpcerr.ExecutedMaybe, err))
		return
	}
	r.input.grant(head.ID, credit)
}

// grant adds credit for call id, and starts sending on the first call. A credit of 0 reports that the
// function is waiting. It does not block.
func (s *inputSender) grant(id uint64, credit int64) {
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
			s.peer.failCall(id, err)
		}
	})
}

// send sends the items of source, which may be nil, and then END. After an error the call must be
// canceled, which the function cannot mistake for the end of its input.
func (s *inputSender) send(id uint64, source wire.Source) *rpcerr.Error {
	if source == nil {
		return wire.ErrInputClaimed()
	}
	var count int64
	err := chunk.Push(s.ctx, source, func(item codec.Value) error {
		count++
		return s.sendItem(id, item)
	})
	switch {
	case errors.Is(err, errNotSent):
	case err != nil:
		return frameError(err).WithExecuted(rpcerr.ExecutedYes)
	default:
		f := s.peer.NewFrame()
		f.End(id, count)
		_ = s.write(f)
	}
	return nil
}

// errNotSent means that the call has ended, or that it will because the link is lost.
var errNotSent = errors.New("the call has ended")

func (s *inputSender) sendItem(id uint64, item codec.Value) error {
	item, err := s.peer.Readable(item)
	if err != nil {
		return err
	}
	f := s.peer.NewFrame()
	if err := f.InputItem(id, item, s.peer.remoteHello.Limits.MessageBytes); err != nil {
		return err
	}
	if !s.credit.Spend(s.ctx, wire.InputCost(item)) {
		return errNotSent
	}
	if err := s.write(f); err != nil || !s.credit.Wait(s.ctx) { // the source should not run ahead without credit
		return errNotSent
	}
	return nil
}

func (s *inputSender) write(f *wire.Frame) error {
	if s.peer.WriteWith(s.ctx, f, &link.SendOptions{Caller: s.caller, Stream: &s.stream}, nil) != nil {
		return errNotSent
	}
	return nil
}

// stop ends the sending and drops the queued items. It reports whether the peer had pulled. s may be nil.
func (s *inputSender) stop() (started bool) {
	if s == nil {
		return false
	}
	s.mu.Lock()
	s.stopped, started = true, s.pulled.Load()
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
	s.peer.Link.Discard(&s.stream)
	return started
}
