package main

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/echopb"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// The same generated stubs and handlers, with no options on any side.
var (
	grpcStubs    = serviceContender("grpc-go", grpcOptions{}.dial, grpcOptions{}.serve)
	mpregStubs   = serviceContender("mpreg stubs", dialMpregStub, handlerNode)
	gatewayStubs = serviceContender("mpreg gateway", grpcOptions{}.dial, handlerNode, serveGateway)
	workerStubs  = serviceContender("grpc-go with workers", grpcOptions{}.dial,
		grpcOptions{server: []grpc.ServerOption{grpc.NumStreamWorkers(manyCallers)}}.serve)
	proxyStubs = serviceContender("grpc-go proxy", grpcOptions{}.dial, grpcOptions{}.serve, grpcOptions{}.serveProxy)
)

var stubsSection = versus("stubs",
	"The same generated stubs and handlers on both libraries. CPU time is summed over the client and the servers:",
	[]match{
		unaryCalls("unary, 64 callers", mpregStubs, manyCallers),
		unaryCalls("the same, against stream workers", mpregStubs, manyCallers).against(workerStubs),
		unaryCalls("unary, 1 MB", mpregStubs, 4).with(func(t *task) { t.Size = 1_000_000 }),
		unaryCalls("unary, 1 caller", mpregStubs, 1),
		stubStream("server stream", mpregStubs, downloadExperiment, smallItem),
		stubStream("server stream of one message", mpregStubs, downloadExperiment, smallItem).with(func(t *task) { t.Items = 1 }),
		stubStream("client stream", mpregStubs, uploadExperiment, smallItem),
		stubStream("bidirectional stream", mpregStubs, duplexExperiment, smallItem),
		stubStream("bidirectional, ping-pong", mpregStubs, pingPongExperiment, smallItem),
		stubStream("server stream, 32 KiB", mpregStubs, downloadExperiment, bulkItem),
		stubStream("client stream, 32 KiB", mpregStubs, uploadExperiment, bulkItem),
		stubStream("server stream, 32,700 B", mpregStubs, downloadExperiment, 32_700),
		stubStream("client stream, 32,700 B", mpregStubs, uploadExperiment, 32_700),
		unaryCalls("gateway, unary, 64 callers", gatewayStubs, manyCallers).against(proxyStubs),
		unaryCalls("gateway, 14 kB, nested", gatewayStubs, manyCallers).against(proxyStubs).with(func(t *task) {
			t.Operation = nestedOperation
			t.Size = 14_000
		}),
		stubStream("gateway, server stream", gatewayStubs, downloadExperiment, smallItem).against(proxyStubs),
	})

func unaryCalls(name string, subject contender, callers int) match {
	speed := figure{"calls/s", rate}
	if callers == 1 {
		speed = figure{"p50, µs", p50}
	}
	return pair(name, subject, grpcStubs, func(s settings) task {
		return task{Operation: echoOperation, Size: s.echo, Callers: callers, Span: s.span}
	}, speed, figure{"CPU per call, µs", cpu})
}

func stubStream(name string, subject contender, experiment string, itemBytes int) match {
	items := shortStream
	if itemBytes > smallItem {
		items = 0 // one stream for the whole measurement
	}
	return pair(name, subject, grpcStubs, func(s settings) task {
		return task{Operation: experiment, Size: itemBytes, Items: items, Callers: 1, Span: s.span}
	}, itemRate, figure{"CPU per item, µs", cpu})
}

var handlerNode = mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
	echopb.RegisterNetworkServer(mpreggrpc.Registrar{Server: s}, networkServer{})
	return nil
})

func dialMpregStub(ctx context.Context, address string) (service, error) {
	c, err := connectNode(ctx, address)
	if err != nil {
		return nil, err
	}
	return connectStub(ctx, mpreggrpc.Conn{Client: c}, c)
}

// serveGateway starts a gRPC server whose node has no functions, and relays every call to a peer.
func serveGateway(ctx context.Context, peers []string) (string, io.Closer, error) {
	n, err := joinCluster(ctx, peers)
	if err != nil {
		return "", nil, err
	}
	address, serving, err := startGRPC(ctx, grpc.NewServer(mpreggrpc.Gateway(n.Server)))
	if err != nil {
		return "", nil, closedBecause(err, n)
	}
	return address, closers{n, serving}, nil
}
