package main

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpreggrpc/example/shoppb"
)

// startNode starts a node with a replica of the service, on a free port of 127.0.0.1.
// The stop function drains the node and waits for it to shut down.
func startNode(ctx context.Context, cfg mpreg.Config) (node *mpreg.Server, stop func() error, err error) {
	node, err = mpreg.NewServer(cfg)
	if err != nil {
		return nil, nil, err
	}
	shoppb.RegisterShopServer(mpreggrpc.Registrar{Server: node}, shop{replica: cfg.Name})

	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	stop = func() error {
		cancel()
		return <-served
	}
	if err := node.Ready(ctx); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return node, stop, nil
}

// awaitPeer waits until node knows the functions of another node. Before that, it would run every call itself.
func awaitPeer(ctx context.Context, node *mpreg.Server) {
	for event := range node.Watch(ctx) {
		if len(event.Member.Functions) > 0 {
			return
		}
	}
}

// startGateway starts a gRPC server that relays all calls to the cluster of node, on a free port of 127.0.0.1.
func startGateway(ctx context.Context, node *mpreg.Server) (address string, stop func() error, err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	server := grpc.NewServer(mpreggrpc.Gateway(node))
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	stop = func() error {
		server.GracefulStop()
		return <-served
	}
	return listener.Addr().String(), stop, nil
}
