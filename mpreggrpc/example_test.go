package mpreggrpc_test

import (
	"context"
	"errors"
	"fmt"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpreggrpc/example/shoppb"
)

// priceList is an ordinary gRPC service.
type priceList struct {
	shoppb.UnimplementedShopServer
	teaCents int64
}

func (p priceList) Quote(_ context.Context, request *shoppb.QuoteRequest) (*shoppb.Price, error) {
	if request.GetProduct() != "tea" {
		return nil, status.Error(codes.NotFound, "we sell only tea")
	}
	return &shoppb.Price{Cents: p.teaCents}, nil
}

// serveNode runs a node until stop is called.
func serveNode() (node *mpreg.Server, stop func()) {
	node, err := mpreg.NewServer(mpreg.Config{})
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	if err := node.Ready(ctx); err != nil {
		panic(err)
	}
	return node, func() {
		cancel()
		<-served
	}
}

// Each method becomes an ordinary function, which callers without generated code can use too.
func ExampleRegistrar() {
	node, stop := serveNode()
	defer stop()
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node}, priceList{teaCents: 280})

	price, err := mpreg.Call[map[string]any](context.Background(), node.Client(), "shop.Shop/Quote", map[string]any{"product": "tea"})
	fmt.Println(price["cents"], err)
	// Output: 280 <nil>
}

// The error of a stub is a gRPC status, and also tells whether the method ran.
func ExampleConn() {
	node, stop := serveNode()
	defer stop()
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node}, priceList{teaCents: 280})
	client := mpreg.NewClient(node.URL())
	defer client.Close()

	shop := shoppb.NewShopClient(mpreggrpc.Conn{Client: client})
	price, err := shop.Quote(context.Background(), &shoppb.QuoteRequest{Product: "tea"})
	fmt.Println(price.GetCents(), err)

	_, err = shop.Quote(context.Background(), &shoppb.QuoteRequest{Product: "milk"})
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		fmt.Println(status.Code(err), "executed:", e.Executed)
	}
	// Output:
	// 280 <nil>
	// NotFound executed: yes
}

// A service is registered once for each shard, and a call names the one that it needs.
func ExampleWith() {
	node, stop := serveNode()
	defer stop()
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node, Locs: []string{"eu"}}, priceList{teaCents: 280})
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node, Locs: []string{"us"}}, priceList{teaCents: 320})

	shop := shoppb.NewShopClient(mpreggrpc.Conn{Client: node.Client()})
	price, err := shop.Quote(context.Background(), &shoppb.QuoteRequest{Product: "tea"}, mpreggrpc.With(mpreg.At("us")))
	fmt.Println(price.GetCents(), err)
	// Output: 320 <nil>
}

// A client that knows only gRPC calls a service of the cluster.
func ExampleGateway() {
	node, stop := serveNode()
	defer stop()
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node}, priceList{teaCents: 280})

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	server := grpc.NewServer(mpreggrpc.Gateway(node))
	go server.Serve(listener)
	defer server.GracefulStop()

	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer conn.Close()
	price, err := shoppb.NewShopClient(conn).Quote(context.Background(), &shoppb.QuoteRequest{Product: "tea"})
	fmt.Println(price.GetCents(), err)
	// Output: 280 <nil>
}
