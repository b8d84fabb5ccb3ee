package main

import (
	"context"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/mpreg/mpreg/bench/echopb"
)

var grpcGo = contender{name: "grpc-go", servers: []server{serveGRPC}, connect: connectGRPC}

// The names of the service by gRPC, Connect and ttrpc.
const (
	echoService   = "mpreg.bench.Echo"
	echoMethod    = "Echo"
	echoProcedure = "/" + echoService + "/" + echoMethod
)

// grpcService is what protoc-gen-go-grpc would generate for a server.
var grpcService = grpc.ServiceDesc{
	ServiceName: echoService,
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: echoMethod,
		Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			m := new(echopb.Message)
			return m, decode(m)
		},
	}},
}

func serveGRPC(ctx context.Context, _ []string) (string, io.Closer, error) {
	s := grpc.NewServer()
	s.RegisterService(&grpcService, nil)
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

func connectGRPC(_ context.Context, address string) (client, error) {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return client{}, err
	}
	return echoing(conn, func(ctx context.Context, m Message) (Message, error) {
		reply := new(echopb.Message)
		err := conn.Invoke(ctx, echoProcedure, toProto(m), reply, grpc.StaticMethod())
		return fromProto(reply), err
	}), nil
}

func toProto(m Message) *echopb.Message {
	return &echopb.Message{Name: m.Name, N: int64(m.N), Data: m.Data}
}

func fromProto(m *echopb.Message) Message {
	return Message{Name: m.GetName(), N: int(m.GetN()), Data: m.GetData()}
}
