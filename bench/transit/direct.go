package transit

import (
	"context"
	"errors"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// newDirectFrontEnd returns the whole application in one process. Its pages are the expected
// ones, because they depend on neither library's transport.
func newDirectFrontEnd() http.Handler {
	conn := directConn{}
	connect := func(string) grpc.ClientConnInterface { return conn }
	for _, s := range Services {
		s.Register(conn, connect)
	}
	return NewFrontEnd(connect)
}

// directConn calls handlers as plain functions. Its keys are full method names.
type directConn map[string]func(ctx context.Context, decode func(any) error) (any, error)

func (c directConn) RegisterService(service *grpc.ServiceDesc, impl any) {
	for _, m := range service.Methods {
		c["/"+service.ServiceName+"/"+m.MethodName] = func(ctx context.Context, decode func(any) error) (any, error) {
			return m.Handler(impl, ctx, decode, nil)
		}
	}
}

func (c directConn) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	md, _ := metadata.FromOutgoingContext(ctx)
	ctx = metadata.NewIncomingContext(ctx, md)
	ctx = metadata.NewOutgoingContext(ctx, nil)
	response, err := c[method](ctx, func(dst any) error { return merge(dst, request) })
	if err != nil {
		return err
	}
	return merge(reply, response)
}

func (directConn) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errors.ErrUnsupported
}

func merge(dst, src any) error {
	proto.Merge(dst.(proto.Message), src.(proto.Message)) //nolint:forcetypeassert // generated code passes only messages
	return nil
}
