package main

import (
	"context"
	"io"
	"runtime"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/mpreg/mpreg/bench/echopb"
)

// grpcOptions configures both ends of a connection.
type grpcOptions struct {
	server []grpc.ServerOption
	client []grpc.DialOption
}

var (
	// grpcDefaults leaves the windows to grpc-go's estimate of the bandwidth-delay product.
	grpcDefaults = grpcOptions{
		server: []grpc.ServerOption{grpc.MaxRecvMsgSize(maxMessage)},
		client: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage))},
	}

	// grpcTuning is for short distances: a codec without reflection, reused goroutines, and large fixed windows.
	grpcTuning = grpcOptions{
		server: []grpc.ServerOption{
			grpc.ForceServerCodecV2(messageCodec{}),
			grpc.NumStreamWorkers(uint32(32 * runtime.GOMAXPROCS(0))),
			grpc.StaticStreamWindowSize(1 << 20),
			grpc.StaticConnWindowSize(8 << 20),
		},
		client: []grpc.DialOption{
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(messageCodec{})),
			grpc.WithStaticStreamWindowSize(1 << 20),
			grpc.WithStaticConnWindowSize(8 << 20),
		},
	}

	grpcDefaultService = serviceContender("grpc-go", grpcDefaults.dial, grpcDefaults.serve)
	grpcTunedService   = serviceContender("tuned grpc-go", grpcTuning.dial, grpcTuning.serve)
	grpcTwoServers     = serviceContender("grpc-go, two servers", grpcDefaults.dial, slices.Repeat([]server{grpcDefaults.serve}, 2)...)
)

// serve starts a server. It fetches values from the first server, if it is not the first itself.
func (o grpcOptions) serve(ctx context.Context, before []string) (string, io.Closer, error) {
	var running closers
	var handlers networkServer
	if len(before) > 0 {
		first, err := o.dial(ctx, before[0])
		if err != nil {
			return "", nil, err
		}
		handlers.first = first
		running = append(running, first)
	}
	s := grpc.NewServer(o.server...)
	echopb.RegisterNetworkServer(s, handlers)
	address, serving, err := startGRPC(ctx, s)
	if err != nil {
		return "", nil, closedBecause(err, running)
	}
	return address, append(running, serving), nil
}

func (o grpcOptions) dial(ctx context.Context, address string) (service, error) {
	conn, err := o.newClient(address)
	if err != nil {
		return nil, err
	}
	return connectStub(ctx, conn, conn)
}

// newClient returns a connection that is established by its first call.
func (o grpcOptions) newClient(address string) (*grpc.ClientConn, error) {
	opts := append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, o.client...)
	return grpc.NewClient("passthrough:///"+address, opts...)
}
