// Package oldpb has the signatures that gRPC's code generator wrote before version 1.32.
package oldpb

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

type Text = wrapperspb.StringValue

type KVServer interface {
	Get(context.Context, *Text) (*Text, error)
}

func RegisterKVServer(s *grpc.Server, impl KVServer) { s.RegisterService(&_KV_serviceDesc, impl) }

var _KV_serviceDesc = grpc.ServiceDesc{
	ServiceName: "old.KV",
	HandlerType: (*KVServer)(nil),
	Methods:     []grpc.MethodDesc{{MethodName: "Get", Handler: handleGet}},
}

func handleGet(impl any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	key := new(Text)
	if err := decode(key); err != nil {
		return nil, err
	}
	return impl.(KVServer).Get(ctx, key)
}

type KVClient struct{ cc *grpc.ClientConn }

func NewKVClient(cc *grpc.ClientConn) KVClient { return KVClient{cc} }

func (c KVClient) Get(ctx context.Context, key *Text) (*Text, error) {
	value := new(Text)
	return value, c.cc.Invoke(ctx, "/old.KV/Get", key, value)
}
