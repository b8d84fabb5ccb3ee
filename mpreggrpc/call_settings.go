package mpreggrpc

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
)

// callSettings are what the options of a call say before it starts. As in gRPC, the last option of a kind wins.
type callSettings struct {
	routing             []mpreg.CallOption // of all [With] options
	waits               bool
	credentials         credentials.PerRPCCredentials // may be nil
	maxSend, maxReceive *int                          // may be nil
}

func settingsOf(opts []grpc.CallOption) (s callSettings) {
	for _, opt := range opts {
		switch opt := opt.(type) {
		case mpregOptions:
			s.routing = append(s.routing, opt.opts...)
		case grpc.FailFastCallOption:
			s.waits = !opt.FailFast
		case grpc.PerRPCCredsCallOption:
			s.credentials = opt.Creds
		case grpc.MaxSendMsgSizeCallOption:
			s.maxSend = new(opt.MaxSendMsgSize)
		case grpc.MaxRecvMsgSizeCallOption:
			s.maxReceive = new(opt.MaxRecvMsgSize)
		}
	}
	return s
}

// metadata returns that of the credentials, followed by that of ctx.
func (s *callSettings) metadata(ctx context.Context, path string) (metadata.MD, error) {
	md, _ := metadata.FromOutgoingContext(ctx)
	switch {
	case s.credentials == nil:
		return md, nil
	case s.credentials.RequireTransportSecurity():
		return nil, localError(codes.Unauthenticated, mpreg.ExecutedNo,
			"the credentials require transport security, which a stub cannot verify for every hop; send them as metadata")
	}
	service, _, _ := strings.Cut(functionName(path), "/")
	ctx = credentials.NewContextWithRequestInfo(ctx, credentials.RequestInfo{Method: path})
	pairs, err := s.credentials.GetRequestMetadata(ctx, "https://mpreg/"+service)
	if _, isStatus := status.FromError(err); !isStatus {
		return nil, localError(codes.Unauthenticated, mpreg.ExecutedNo, "cannot get the credentials: %v", err)
	} else if err != nil {
		return nil, localCause(err, mpreg.ExecutedNo)
	}
	return metadata.Join(metadata.New(pairs), md), nil
}

func (s *callSettings) checkSend(request any) error {
	if s.maxSend != nil && sizeOf(request) > *s.maxSend {
		return status.Errorf(codes.ResourceExhausted, "mpreggrpc: the request has %d bytes, and the limit is %d", sizeOf(request), *s.maxSend)
	}
	return nil
}

func (s *callSettings) checkReceive(response mpreg.Value) error {
	if s.maxReceive == nil {
		return nil
	}
	if wire, _ := wireFormat(response); len(wire) > *s.maxReceive {
		return localError(codes.ResourceExhausted, mpreg.ExecutedYes, "the response has %d bytes, and the limit is %d", len(wire), *s.maxReceive)
	}
	return nil
}
