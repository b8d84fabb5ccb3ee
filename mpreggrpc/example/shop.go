package main

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg/mpreggrpc/example/shoppb"
)

var prices = map[string]int64{"coffee": 350, "tea": 280}

// shop is an ordinary gRPC service. It knows nothing of mpreg.
type shop struct {
	shoppb.UnimplementedShopServer
	replica string
}

func (s shop) Quote(_ context.Context, request *shoppb.QuoteRequest) (*shoppb.Price, error) {
	cents, ok := prices[request.GetProduct()]
	if !ok {
		return nil, status.Errorf(codes.NotFound, "no product %q", request.GetProduct())
	}
	return &shoppb.Price{Product: request.GetProduct(), Cents: cents, Replica: s.replica}, nil
}

func (s shop) List(_ *shoppb.ListRequest, stream grpc.ServerStreamingServer[shoppb.Price]) error {
	for _, product := range slices.Sorted(maps.Keys(prices)) {
		if err := stream.Send(&shoppb.Price{Product: product, Cents: prices[product], Replica: s.replica}); err != nil {
			return err
		}
	}
	return nil
}
