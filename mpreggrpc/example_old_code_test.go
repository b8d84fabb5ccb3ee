package mpreggrpc_test

import (
	"context"
	"fmt"
	"log/slog"
	_ "unsafe" //nolint:depguard // only for go:linkname

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpreggrpc/testdata/oldpb"
)

//go:linkname kvService github.com/mpreg/mpreg/mpreggrpc/testdata/oldpb._KV_serviceDesc
var kvService grpc.ServiceDesc

type store struct{}

func (store) Get(_ context.Context, key *oldpb.Text) (*oldpb.Text, error) {
	return &oldpb.Text{Value: "value of " + key.GetValue()}, nil
}

func Example_oldSignatures() {
	server, err := mpreg.NewServer(mpreg.Config{}, mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	check(err)
	mpreggrpc.Registrar{Server: server}.RegisterService(&kvService, store{})
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- server.Serve(ctx) }()
	defer func() { check(<-served) }()
	defer stop()
	check(server.Ready(ctx))

	conn := mpreggrpc.Conn{Client: server.Client()}
	cc, err := grpc.NewClient("passthrough:///mpreg",
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, in, out any,
			_ *grpc.ClientConn, _ grpc.UnaryInvoker, opts ...grpc.CallOption,
		) error {
			return conn.Invoke(ctx, method, in, out, opts...)
		}),
		grpc.WithStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc,
			_ *grpc.ClientConn, method string, _ grpc.Streamer, opts ...grpc.CallOption,
		) (grpc.ClientStream, error) {
			return conn.NewStream(ctx, desc, method, opts...)
		}))
	check(err)
	defer cc.Close()

	value, err := oldpb.NewKVClient(cc).Get(ctx, &oldpb.Text{Value: "a"})
	fmt.Println(value.GetValue(), err)

	stream, err := cc.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, "/old.KV/Get")
	check(err)
	check(stream.SendMsg(&oldpb.Text{Value: "b"}))
	check(stream.RecvMsg(value))
	fmt.Println(value.GetValue())
	// Output:
	// value of a <nil>
	// value of b
}
