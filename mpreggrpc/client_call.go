package mpreggrpc

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

// A clientCall is one call of a stub or of the gateway.
type clientCall struct {
	path    string
	method  *method // nil if its generated code is not linked
	opts    []grpc.CallOption
	client  *mpreg.Client // with the options of this call
	header  metadata.MD   // nil until it arrives
	trailer metadata.MD
}

var (
	useBinary  = mpreg.UseCodec(mpregproto.Binary{})
	reuseItems = mpreg.ReuseItems()
)

// prepare sets c.client. streams says whether the call will take items, and so response metadata.
func (c *clientCall) prepare(ctx context.Context, client *mpreg.Client, streams bool) (err error) {
	md, _ := metadata.FromOutgoingContext(ctx)
	opts := make([]mpreg.CallOption, 0, 6)
	if c.method != nil && c.method.idempotent {
		opts = append(opts, mpreg.Idempotent())
	}
	waits := false
	for _, opt := range c.opts {
		switch opt := opt.(type) {
		case mpregOptions:
			opts = append(opts, opt.opts...)
		case grpc.FailFastCallOption:
			waits = !opt.FailFast
		case grpc.PerRPCCredsCallOption:
			more, err := credentialsMetadata(ctx, opt.Creds)
			if err != nil {
				return err
			}
			md = metadata.Join(md, more)
		}
	}
	if waits {
		opts = append(opts, mpreg.WaitForRoute())
	}
	if streams || len(md) > 0 {
		if opts, err = appendMetadata(opts, md); err != nil {
			return err
		}
	}
	if client == nil {
		if mpreg.InfoFromContext(ctx).NodeID == "" {
			return localError(codes.Internal, mpreg.ExecutedNo,
				"a Conn without a Client needs the context of a call that arrived through a node, not through a grpc.Server")
		}
		client = mpreg.FromContext(ctx)
	}
	c.client = client.With(append(opts, useBinary, reuseItems)...)
	return nil
}

func credentialsMetadata(ctx context.Context, creds credentials.PerRPCCredentials) (metadata.MD, error) {
	if creds.RequireTransportSecurity() {
		return nil, localError(codes.Unauthenticated, mpreg.ExecutedNo,
			"the credentials require transport security, which a stub cannot verify for every hop; send them as metadata")
	}
	pairs, err := creds.GetRequestMetadata(ctx)
	if err != nil {
		return nil, localError(codes.Unauthenticated, mpreg.ExecutedNo, "cannot get the credentials: %v", err)
	}
	return metadata.New(pairs), nil
}

// unary makes a call with one request and one response.
func (c *clientCall) unary(ctx context.Context, client *mpreg.Client, request, response any) error {
	streams := slices.ContainsFunc(c.opts, takesMetadata) || c.method != nil && c.method.serverStreams
	if err := c.prepare(ctx, client, streams); err != nil {
		return err
	}
	arg, err := asMessage(request)
	if err != nil {
		return localCause(err, mpreg.ExecutedNo)
	}
	var v mpreg.Value
	if streams {
		v, err = c.receiveOne(ctx, c.soleRequest(arg), nil)
	} else {
		v, err = c.client.Call(ctx, functionName(c.path), c.soleRequest(arg))
	}
	if errors.Is(err, mpreg.InvalidArgument) {
		if _, _, invalid := appendMessage(nil, arg); invalid != nil { // gRPC blames the program, not its input
			return localCause(invalid, mpreg.ExecutedNo)
		}
	}
	if err != nil {
		return err
	}
	return decodeResponse(v, response)
}

// soleRequest returns the argument of a call with one request. gRPC lets a caller use any kind of call for any method.
func (c *clientCall) soleRequest(request any) any {
	if c.method != nil && c.method.clientStreams {
		return []any{request}
	}
	return request
}

func takesMetadata(opt grpc.CallOption) bool {
	switch opt.(type) {
	case grpc.HeaderCallOption, grpc.TrailerCallOption:
		return true
	default:
		return false
	}
}

// receive makes the call with arg, a message or an iterator of them, and lends each response to onMessage.
// Before the first, it sets c.header and calls onHeader, which may be nil.
func (c *clientCall) receive(ctx context.Context, arg any, onHeader func(), onMessage func(mpreg.Value) error) error {
	for v, err := range c.client.Stream(ctx, functionName(c.path), arg) {
		if err != nil {
			return err
		}
		hadHeader := c.header != nil
		item, isMetadata := asMetadataItem(v)
		if isMetadata {
			err = c.setMetadata(item)
		} else if !hadHeader {
			c.header = metadata.MD{}
		}
		if onHeader != nil && !hadHeader && c.header != nil {
			onHeader()
		}
		if !isMetadata {
			err = onMessage(v)
		}
		if err != nil {
			return localCause(err, mpreg.ExecutedYes)
		}
	}
	return nil
}

func (c *clientCall) setMetadata(item metadataItem) (err error) {
	if item.Header != nil && c.header == nil {
		c.header, err = decodeMetadata(*item.Header)
	}
	if item.Trailer != nil && err == nil {
		c.trailer, err = decodeMetadata(*item.Trailer)
	}
	return err
}

// receiveOne is like receive, for a method with a single response.
func (c *clientCall) receiveOne(ctx context.Context, arg any, onHeader func()) (response mpreg.Value, err error) {
	received := false
	err = c.receive(ctx, arg, onHeader, func(v mpreg.Value) error {
		if received {
			return localError(codes.Internal, mpreg.ExecutedYes, "want one response, got a stream")
		}
		response = codec.Raw(v.Codec(), bytes.Clone(v.Bytes()))
		received = true
		return nil
	})
	if err == nil && !received {
		err = localError(codes.Internal, mpreg.ExecutedYes, "want one response, got none")
	}
	return response, err
}

// finish serves the options that ask for the outcome of the call. It returns err as the error of a stub.
func (c *clientCall) finish(err error) error {
	err = toStatus(err)
	for _, opt := range c.opts {
		switch opt := opt.(type) {
		case grpc.HeaderCallOption:
			*opt.HeaderAddr = c.header
		case grpc.TrailerCallOption:
			*opt.TrailerAddr = c.trailer
		case grpc.PeerCallOption:
			opt.PeerAddr.Addr = unknownAddr()
		case grpc.OnFinishCallOption:
			opt.OnFinish(err)
		}
	}
	return err
}
