package main

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/transit"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// transitNode runs a service on an embedded node with no options.
func transitNode(service transit.Service) server {
	return func(ctx context.Context, peers []string) (string, io.Closer, error) {
		n, err := joinCluster(ctx, peers, func(s *mpreg.Server) error {
			service.Register(mpreggrpc.Registrar{Server: s}, throughNode(s))
			return nil
		})
		if err != nil {
			return "", nil, err
		}
		address := n.URL()
		return address, n, nil
	}
}

// mpregFrontEnd has its own HTTP server, like grpcFrontEnd, and a node without functions.
func mpregFrontEnd(ctx context.Context, peers []string) (string, io.Closer, error) {
	n, err := joinCluster(ctx, peers)
	if err != nil {
		return "", nil, err
	}
	address, serving, err := startHTTP(ctx, transit.NewFrontEnd(throughNode(n.Server)))
	if err != nil {
		return "", nil, closedBecause(err, n)
	}
	return address, closers{n, serving}, nil
}

// throughNode leaves it to the node to find every service.
func throughNode(s *mpreg.Server) transit.Connector {
	return func(string) grpc.ClientConnInterface { return mpreggrpc.Conn{Client: s.Client()} }
}
