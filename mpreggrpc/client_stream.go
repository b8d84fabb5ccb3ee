package mpreggrpc

import (
	"context"
	"io"
	"iter"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
)

// A clientStream is a streaming call as its stub sees it. The call runs on a goroutine of its own, which
// ends with the call or its context. As in gRPC, one goroutine may send while another receives.
type clientStream struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	desc   *grpc.StreamDesc

	requests   queue
	sendClosed bool // used by the sender
	responses  queue

	call       clientCall    // its header is set when headerDone is closed, and the rest when done is
	headerDone chan struct{} // the header has arrived, or never will
	done       chan struct{}
	err        error // of the call; set when done is closed
}

func newClientStream(ctx context.Context, client *mpreg.Client, desc *grpc.StreamDesc, path string, opts []grpc.CallOption) (grpc.ClientStream, error) {
	s := &clientStream{
		desc:       desc,
		call:       clientCall{path: path, method: linkedMethod(path), opts: opts},
		headerDone: make(chan struct{}),
		done:       make(chan struct{}),
	}
	if err := ctx.Err(); err != nil {
		return nil, s.call.finish(localCause(err, mpreg.ExecutedNo))
	}
	if err := s.call.prepare(ctx, client, true); err != nil {
		return nil, s.call.finish(err)
	}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	s.requests.init()
	s.responses.init()
	context.AfterFunc(s.ctx, func() {
		s.requests.close()
		s.responses.close()
	})
	go s.run()
	return s, nil
}

// run makes the call.
func (s *clientStream) run() {
	onHeader := sync.OnceFunc(func() { close(s.headerDone) })
	err := s.exchange(onHeader)
	if aborted, ok := context.Cause(s.ctx).(abortError); ok { //nolint:errorlint // never wrapped
		err = aborted.error
	}
	s.err = s.call.finish(err)
	onHeader()
	close(s.done)
	s.responses.close()
	s.cancel(nil)
}

func (s *clientStream) exchange(onHeader func()) error {
	var arg any = iter.Seq2[mpreg.Value, error](s.eachRequest)
	if m := s.call.method; !s.desc.ClientStreams || m != nil && !m.clientStreams {
		request, ok := s.requests.pop()
		switch {
		case s.ctx.Err() != nil:
			return localCause(s.ctx.Err(), mpreg.ExecutedNo)
		case !ok:
			return localError(codes.Internal, mpreg.ExecutedNo, "the stream was closed without a request")
		}
		arg = s.call.soleRequest(request)
	}
	if s.desc.ServerStreams {
		return s.call.receive(s.ctx, arg, onHeader, s.deliver)
	}
	response, err := s.call.receiveOne(s.ctx, arg, onHeader)
	if err != nil {
		return err
	}
	return s.deliver(response)
}

// eachRequest is the input stream of the call.
func (s *clientStream) eachRequest(yield func(mpreg.Value, error) bool) {
	for {
		request, ok := s.requests.pop()
		if !ok || !yield(request, nil) {
			return // if that is because s.ctx is done, the client fails the input
		}
	}
}

func (s *clientStream) deliver(response mpreg.Value) error {
	if !s.responses.push(response) {
		return s.ctx.Err()
	}
	return nil
}

// An abortError is the cause with which the stream cancels its own call.
type abortError struct{ error }

// abort ends the call with err, and returns it as the error of a stub.
func (s *clientStream) abort(err error) error {
	err = toStatus(err)
	s.cancel(abortError{err})
	return err
}

// SendMsg implements [grpc.ClientStream].
func (s *clientStream) SendMsg(m any) error {
	if s.sendClosed {
		return s.abort(localError(codes.Internal, mpreg.ExecutedMaybe, "SendMsg called after CloseSend"))
	}
	request, err := asMessage(m)
	if err != nil {
		return s.abort(err)
	}
	sent, err := s.requests.pushMessage(request)
	if err != nil {
		return s.abort(err)
	}
	if !s.desc.ClientStreams {
		return s.CloseSend() // generated code would not return the stream after io.EOF
	}
	if !sent {
		return io.EOF // RecvMsg has the status
	}
	return nil
}

// CloseSend implements [grpc.ClientStream].
func (s *clientStream) CloseSend() error {
	s.sendClosed = true
	s.requests.close()
	return nil
}

// RecvMsg implements [grpc.ClientStream].
func (s *clientStream) RecvMsg(m any) error {
	response, ok := s.responses.pop()
	if !ok || !s.desc.ServerStreams {
		<-s.done // so that the trailer is there
	}
	switch {
	case !ok && s.err != nil:
		return s.err
	case !ok:
		return io.EOF
	}
	if err := decodeResponse(response, m); err != nil {
		return s.abort(err)
	}
	return nil
}

// Header implements [grpc.ClientStream].
func (s *clientStream) Header() (metadata.MD, error) {
	<-s.headerDone
	if s.call.header == nil {
		return nil, nil // RecvMsg has the status
	}
	return s.call.header.Copy(), nil
}

// Trailer implements [grpc.ClientStream].
func (s *clientStream) Trailer() metadata.MD {
	select {
	case <-s.done:
		return s.call.trailer.Copy()
	default:
		return nil
	}
}

// Context implements [grpc.ClientStream].
func (s *clientStream) Context() context.Context { return s.ctx }
