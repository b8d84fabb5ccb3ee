package rpc

import (
	"context"
	"io"
	"sync"
	"sync/atomic"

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
	peer     *Peer
	input    *wire.Input
	ctx      context.Context // canceled by stop
	cancel   context.CancelFunc
	credited chan struct{} // signaled when credit has grown
	running  sync.WaitGroup
	pulled   atomic.Bool // the peer has pulled, so the function runs; set under mu

	mu       sync.Mutex
	observer WaitObserver // the claimed source, if it is one
	credit   int64        // negative after an item that was larger than the remaining credit
	stopped  bool
}

func newInputSender(ctx context.Context, p *Peer, input *wire.Input) *inputSender {
	s := &inputSender{peer: p, input: input, credited: make(chan struct{}, 1)}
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

// maxCredit keeps the sum of a peer's grants from overflowing.
const maxCredit = 1 << 60

// grant adds credit for call id, and starts sending on the first call. A credit of 0 reports that the
// function is waiting. It does not block.
func (s *inputSender) grant(id uint64, credit int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit = min(s.credit+credit, maxCredit)
	signal(s.credited)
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
	var unpaced int64
	for count, cost := int64(0), int64(0); s.spend(cost); count++ {
		item, err := source.Next(s.ctx)
		f := s.peer.NewFrame()
		if err == io.EOF { //nolint:errorlint // a wrapped EOF is a failure
			f.End(id, count)
			_ = s.peer.Write(s.ctx, f, nil) // a lost link fails the call
			return nil
		}
		if err == nil {
			item, err = s.peer.Readable(item)
		}
		if err == nil {
			err = f.InputItem(id, item, s.peer.remoteHello.Limits.MessageBytes)
		}
		if err != nil {
			return frameError(err).WithExecuted(rpcerr.ExecutedYes)
		}
		if s.peer.Write(s.ctx, f, nil) != nil {
			break
		}
		cost = wire.InputCost(item)
		chunk.Recycle(source)
		if unpaced += cost; unpaced >= link.PaceBytes {
			unpaced = 0
			s.peer.Link.Pace(s.ctx)
		}
	}
	return nil
}

// spend deducts the cost of a sent item and waits until some credit is left. It reports false if the call
// has ended.
func (s *inputSender) spend(cost int64) bool {
	for ; s.ctx.Err() == nil; cost = 0 {
		s.mu.Lock()
		s.credit -= cost
		open := s.credit > 0
		s.mu.Unlock()
		if open {
			return true
		}
		select {
		case <-s.credited:
		case <-s.ctx.Done():
		}
	}
	return false
}

// stop ends the sending, and reports whether the peer had pulled. s may be nil.
func (s *inputSender) stop() (started bool) {
	if s == nil {
		return false
	}
	s.mu.Lock()
	s.stopped, started = true, s.pulled.Load()
	s.mu.Unlock()
	s.cancel()
	s.running.Wait()
	return started
}

// signal sends on a channel of capacity 1, unless it is full.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
