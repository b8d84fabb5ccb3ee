// Example runs a gRPC service on two mpreg nodes. It calls the service with a generated stub through an mpreg
// client, and with a real gRPC client through a gateway. The service is in shop.go, and the nodes are in node.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpreggrpc/example/shoppb"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "example:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, stdout io.Writer) (err error) {
	a, stopA, err := startNode(ctx, mpreg.Config{Name: "a"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopA()) }()
	b, stopB, err := startNode(ctx, mpreg.Config{Name: "b", Peers: []string{a.URL()}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopB()) }()
	awaitPeer(ctx, b)

	if err := callThroughClient(ctx, b.URL(), stdout); err != nil {
		return err
	}
	address, stopGateway, err := startGateway(ctx, b)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopGateway()) }()
	return callThroughGateway(ctx, address, stdout)
}

// callThroughClient is a caller that has moved to mpreg. Any node's URL reaches all replicas.
func callThroughClient(ctx context.Context, url string, stdout io.Writer) error {
	client := mpreg.NewClient(url)
	defer client.Close()
	shop := shoppb.NewShopClient(mpreggrpc.Conn{Client: client})

	// Calls with the same key reach the same replica.
	for _, user := range []string{"ann", "bob", "ann"} {
		price, err := shop.Quote(ctx, &shoppb.QuoteRequest{Product: "tea"}, mpreggrpc.With(mpreg.Key(user)))
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "stub:    %s pays %d for tea, says replica %s\n", user, price.GetCents(), price.GetReplica())
	}

	// An error keeps its status, and also tells whether the method ran.
	_, err := shop.Quote(ctx, &shoppb.QuoteRequest{Product: "milk"})
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		fmt.Fprintf(stdout, "error:   %v (executed: %s)\n", err, e.Executed)
		return nil
	}
	return err
}

// callThroughGateway is a caller that knows only gRPC. It passes its key as metadata.
func callThroughGateway(ctx context.Context, address string, stdout io.Writer) error {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer conn.Close()

	ctx = metadata.AppendToOutgoingContext(ctx, "mpreg-key", "ann")
	stream, err := shoppb.NewShopClient(conn).List(ctx, &shoppb.ListRequest{})
	if err != nil {
		return err
	}
	for {
		price, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "gateway: ann pays %d for %s, says replica %s\n", price.GetCents(), price.GetProduct(), price.GetReplica())
	}
}
