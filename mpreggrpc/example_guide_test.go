package mpreggrpc_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"os"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpreggrpc/example/shoppb"
	"github.com/mpreg/mpreg/mpregproto"
)

// This file has the code of docs/guides/grpc.md.

type teaShop struct{ shoppb.UnimplementedShopServer }

func (teaShop) Quote(_ context.Context, r *shoppb.QuoteRequest) (*shoppb.Price, error) {
	return &shoppb.Price{Product: r.GetProduct(), Cents: 250}, nil
}

func (teaShop) List(_ *shoppb.ListRequest, stream grpc.ServerStreamingServer[shoppb.Price]) error {
	return stream.Send(&shoppb.Price{Product: "tea"})
}

func authenticate(ctx context.Context, request any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	return next(ctx, request)
}

func authenticateStream(service any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	return next(service, stream)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

//nolint:gocritic // as in the guide, where an error ends the program
func Example_firstService() {
	defer slog.SetLogLoggerLevel(slog.SetLogLoggerLevel(slog.LevelError))
	check(os.Setenv("MPREG_PORT", "0"))
	defer os.Unsetenv("MPREG_PORT")
	impl := teaShop{}

	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		log.Fatal(err)
	}
	server, err := mpreg.NewServer(cfg)
	if err != nil {
		log.Fatal(err)
	}
	shoppb.RegisterShopServer(mpreggrpc.Registrar{
		Server:             server,
		UnaryInterceptors:  []grpc.UnaryServerInterceptor{authenticate},
		StreamInterceptors: []grpc.StreamServerInterceptor{authenticateStream},
	}, impl)
	ctx, stop := context.WithCancel(context.Background())
	var node sync.WaitGroup
	node.Go(func() {
		if err := server.Serve(ctx); err != nil {
			log.Fatal(err)
		}
	})
	defer node.Wait()
	defer stop()

	grpcServer := grpc.NewServer()
	server.BeforeDrain(func(ctx context.Context) error {
		context.AfterFunc(ctx, grpcServer.Stop) // ends the streams that outlast DrainTimeout
		grpcServer.GracefulStop()
		return nil
	})

	check(server.Ready(ctx))
	user, request := "ann", &shoppb.QuoteRequest{Product: "tea"}
	shop := shoppb.NewShopClient(mpreggrpc.Conn{Client: server.Client()})
	price, err := shop.Quote(ctx, request, mpreggrpc.With(mpreg.Key(user)))
	fmt.Println(price.GetCents(), err)
	// Output:
	// 250 <nil>
}

func Example_migration() {
	defer slog.SetLogLoggerLevel(slog.SetLogLoggerLevel(slog.LevelError))
	var peers []string
	impl := teaShop{}
	server, err := mpreg.NewServer(mpreg.Config{Peers: peers})
	check(err)
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: server}, impl)
	shoppb.RegisterShopServer(mpreggrpc.Registrar{
		Server:            server,
		Locs:              []string{"region=eu"},
		Options:           []mpreg.FuncOption{mpreg.MaxConcurrent(100)},
		UnaryInterceptors: []grpc.UnaryServerInterceptor{authenticate},
	}, impl)
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- server.Serve(ctx) }()
	defer func() { check(<-served) }()
	defer stop()

	client, user, request := server.Client(), "ann", &shoppb.QuoteRequest{Product: "tea"}
	check(client.Ready(ctx))
	shop := shoppb.NewShopClient(mpreggrpc.Conn{Client: client})
	price, err := shop.Quote(ctx, request, mpreggrpc.With(mpreg.Key(user), mpreg.At("region=eu")))
	fmt.Println(price.GetCents(), err)

	_, err = shop.Quote(ctx, request, mpreggrpc.With(mpreg.At("region=us")))
	if e, ok := errors.AsType[*mpreg.Error](err); ok && e.Executed == mpreg.ExecutedNo {
		fmt.Println("safe to retry:", status.Code(err))
	}

	r := mpreg.NewRequest()
	all := r.Add("shop.Shop/List", &shoppb.ListRequest{})
	quote := r.Add("shop.Shop/Quote", &shoppb.QuoteRequest{}).Put("product", all.Field(0, "product"))
	response, err := client.With(mpreg.UseCodec(mpregproto.Binary{})).Do(ctx, r)
	check(err)
	price, err = mpreg.Get[*shoppb.Price](response, quote)
	fmt.Println(price.GetProduct(), err)

	gateway := grpc.NewServer(mpreggrpc.Gateway(server))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	go gateway.Serve(listener)
	defer gateway.Stop()
	conn, err := grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	defer conn.Close()
	price, err = shoppb.NewShopClient(conn).Quote(ctx, request)
	fmt.Println(price.GetCents(), err)
	// Output:
	// 250 <nil>
	// safe to retry: Unavailable
	// tea <nil>
	// 250 <nil>
}
