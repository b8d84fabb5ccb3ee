package mpreggrpc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg"
)

// A serverStream is one call as its handler sees it. Unary handlers use it too, through their context.
type serverStream struct {
	ctx      context.Context
	method   *method
	yield    func(any) bool
	metadata responseMetadata

	request     any                    // the only one, until it is received
	nextRequest func(any) (any, error) // nil unless the client streams
	response    proto.Message          // the only one, unless the server streams
}

// newServerStream returns the stream for a call with the argument arg.
func newServerStream(ctx context.Context, m *method, arg any, yield func(any) bool) (*serverStream, error) {
	info := mpreg.InfoFromContext(ctx)
	md, err := incomingMetadata(info.Headers)
	if err != nil {
		return nil, err
	}
	s := &serverStream{method: m, yield: yield}
	s.metadata.method = m
	if _, isStub := info.Headers[metadataHeader]; isStub {
		s.metadata.yield = yield
	}
	if next, ok := arg.(func(any) (any, error)); ok {
		s.nextRequest = next
	} else {
		s.request = arg
	}
	if _, inherited := metadata.FromOutgoingContext(ctx); inherited { // from a caller in this process
		ctx = metadata.NewOutgoingContext(ctx, nil)
	}
	ctx = metadata.NewIncomingContext(ctx, md)
	ctx = peer.NewContext(ctx, &peer.Peer{Addr: peerAddr(info.Peer), LocalAddr: unknownAddr()})
	s.ctx = grpc.NewContextWithServerTransportStream(ctx, &s.metadata)
	return s, nil
}

// Context implements [grpc.ServerStream].
func (s *serverStream) Context() context.Context { return s.ctx }

// SetHeader implements [grpc.ServerStream].
func (s *serverStream) SetHeader(md metadata.MD) error { return s.metadata.SetHeader(md) }

// SendHeader implements [grpc.ServerStream].
func (s *serverStream) SendHeader(md metadata.MD) error { return s.metadata.SendHeader(md) }

// SetTrailer implements [grpc.ServerStream].
func (s *serverStream) SetTrailer(md metadata.MD) { _ = s.metadata.SetTrailer(md) }

// RecvMsg implements [grpc.ServerStream].
func (s *serverStream) RecvMsg(x any) error {
	m, err := asMessage(x)
	if err != nil {
		return err
	}
	if s.nextRequest == nil {
		request := s.request
		if request == nil {
			return io.EOF
		}
		s.request = nil
		return move(m, request)
	}
	request, err := s.nextRequest(m)
	switch {
	case err == nil:
		return move(m, request)
	case err == io.EOF: //nolint:errorlint // only then is the input complete
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return &statusError{status.FromContextError(context.DeadlineExceeded), err}
	default:
		return &statusError{status.New(codes.Canceled, err.Error()), err}
	}
}

// SendMsg implements [grpc.ServerStream].
func (s *serverStream) SendMsg(x any) error {
	m, err := asMessage(x)
	if err != nil {
		return err
	}
	s.metadata.beforeMessage()
	if s.method.serverStreams {
		return s.sendItem(m)
	}
	if s.response != nil {
		return status.Error(codes.Internal, "mpreggrpc: the method has a single response, which was already sent")
	}
	s.response = proto.Clone(m) // the handler may reuse m
	return nil
}

func (s *serverStream) sendItem(m proto.Message) error {
	switch {
	case s.yield(m):
		return nil
	case s.ctx.Err() != nil:
		return status.FromContextError(s.ctx.Err()).Err()
	default:
		return status.Error(codes.Canceled, "mpreggrpc: the stream has ended")
	}
}

// finish returns the results of the function, given the error of its handler.
func (s *serverStream) finish(err error) (any, error) {
	s.metadata.finish()
	if err == nil && !s.method.serverStreams && s.response == nil {
		err = status.Error(codes.Internal, "mpreggrpc: the handler returned without a response")
	}
	if err != nil {
		return nil, fromHandler(s.ctx, err)
	}
	return s.response, nil
}

// peerAddr returns the address of a caller. Handlers often assume that it is a *net.TCPAddr.
func peerAddr(address string) *net.TCPAddr {
	if address != "" {
		if parsed, err := netip.ParseAddrPort(address); err == nil {
			return net.TCPAddrFromAddrPort(parsed)
		}
	}
	return unknownAddr()
}

// unknownAddr returns 0.0.0.0:0. Unlike a loopback address, that earns no trust.
func unknownAddr() *net.TCPAddr { return &net.TCPAddr{IP: net.IPv4zero} }
