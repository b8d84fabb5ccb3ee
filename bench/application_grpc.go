package main

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg/bench/transit"
)

// transitGRPCServer runs a service on grpc-go with no options.
func transitGRPCServer(service transit.Service) server {
	return withServiceConnections(func(ctx context.Context, connect transit.Connector) (string, io.Closer, error) {
		s := grpc.NewServer()
		service.Register(s, connect)
		return startGRPC(ctx, s)
	})
}

var grpcFrontEnd = withServiceConnections(func(ctx context.Context, connect transit.Connector) (string, io.Closer, error) {
	return startHTTP(ctx, transit.NewFrontEnd(connect))
})

// withServiceConnections gives a server a direct connection to each service that started before it.
// Those that it never calls are never established.
func withServiceConnections(start func(context.Context, transit.Connector) (string, io.Closer, error)) server {
	return func(ctx context.Context, before []string) (string, io.Closer, error) {
		var running closers
		conns := map[string]grpc.ClientConnInterface{}
		for i, address := range before {
			conn, err := grpcOptions{}.newClient(address)
			if err != nil {
				return "", nil, closedBecause(err, running)
			}
			conns[transit.Services[i].Name] = conn
			running = append(running, conn)
		}
		address, serving, err := start(ctx, func(service string) grpc.ClientConnInterface { return conns[service] })
		if err != nil {
			return "", nil, closedBecause(err, running)
		}
		return address, append(running, serving), nil
	}
}
