package main

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg/bench/echopb"
)

var (
	grpcGo    = grpcOptions{}.peer("grpc-go")
	grpcTuned = grpcTuning.peer("tuned grpc-go")
)

// The names of the service by gRPC, Connect, drpc and ttrpc.
const (
	echoService   = "mpreg.bench.Echo"
	echoMethod    = "Echo"
	echoProcedure = "/" + echoService + "/" + echoMethod
)

func (o grpcOptions) peer(name string) peer {
	return peer{name: name, serve: o.serveMethod, dial: o.dialMethod}
}

// serveMethod registers what protoc-gen-go-grpc would generate.
func (o grpcOptions) serveMethod(ctx context.Context, m method) (string, io.Closer, error) {
	s := grpc.NewServer(o.server...)
	s.RegisterService(&grpc.ServiceDesc{
		ServiceName: echoService,
		HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{{
			MethodName: echoMethod,
			Handler: func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
				return m.serve(ctx, decode)
			},
		}},
	}, nil)
	return startGRPC(ctx, s)
}

// startGRPC runs s on a free port.
func startGRPC(ctx context.Context, s *grpc.Server) (address string, running io.Closer, err error) {
	l, err := listen(ctx)
	if err != nil {
		return "", nil, err
	}
	return l.Addr().String(), inBackground(func() error { return s.Serve(l) }, s.Stop, grpc.ErrServerStopped), nil
}

func (o grpcOptions) dialMethod(_ context.Context, address string, m method) (invoker, io.Closer, error) {
	conn, err := o.newClient(address)
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context, in echopb.Payload) (echopb.Payload, error) {
		out := m.empty()
		return out, conn.Invoke(ctx, echoProcedure, in, out)
	}, conn, nil
}

func toProto(m Message) *echopb.Message {
	return &echopb.Message{Name: m.Name, N: int64(m.N), Data: m.Data}
}

func fromProto(m *echopb.Message) Message {
	return Message{Name: m.GetName(), N: int(m.GetN()), Data: m.GetData()}
}
