package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/echopb"
	"github.com/mpreg/mpreg/mpreggrpc"
)

var replicasSection = versus("replicas",
	"A node calls the replicas of a service through a gRPC stub, beside grpc-go with round_robin. CPU time is summed over all processes:",
	slices.Concat(replicaMatches("1 replica", 1), replicaMatches("4 replicas", 4), replicaMatches("16 replicas", 16),
		[]match{atRate(pair("service down, 100 calls/s", mpregOutage, grpcOutage, echoTask), 100)}),
).inLinkRounds()

func replicaMatches(label string, n int) []match {
	subject := serviceContender("mpreg stubs", dialFromNode, slices.Repeat([]server{handlerNode}, n)...)
	reference := serviceContender("grpc-go", dialRoundRobin, slices.Repeat([]server{serveReplica}, n)...)
	return []match{
		pair(label+", 64 callers", subject, reference, echoTask, figure{"calls/s", rate}),
		atRate(pair(label+", 2,000 calls/s", subject, reference, echoTask), 2000),
		atRate(pair(label+", 100 calls/s", subject, reference, echoTask), 100),
	}
}

func echoTask(s settings) task {
	return task{Operation: echoOperation, Size: s.echo, Callers: manyCallers, Span: s.span}
}

func atRate(m match, perSecond float64) match {
	m.figures = []figure{{"CPU per call, µs", cpu}}
	return m.with(func(t *task) { t.Rate = perSecond })
}

// dialFromNode joins the cluster, so that calls go directly to each replica.
func dialFromNode(ctx context.Context, address string) (service, error) {
	n, err := joinCluster(ctx, []string{address})
	if err != nil {
		return nil, err
	}
	return connectStub(ctx, mpreggrpc.Conn{Client: n.Client()}, n)
}

// serveReplica starts a gRPC server. Its address lists those of the earlier replicas too, because a client gets only the last.
func serveReplica(ctx context.Context, before []string) (string, io.Closer, error) {
	address, running, err := grpcOptions{}.serve(ctx, nil)
	return entryAddress(before) + " " + address, running, err
}

func dialRoundRobin(ctx context.Context, addresses string) (service, error) {
	var state resolver.State
	for address := range strings.FieldsSeq(addresses) {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: address})
	}
	list := manual.NewBuilderWithScheme("list")
	list.InitialState(state)
	conn, err := grpc.NewClient("list:///replicas", grpc.WithResolvers(list), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`))
	if err != nil {
		return nil, err
	}
	return connectStub(ctx, conn, conn)
}

// unrelatedFunctions is the size of the rest of the cluster during an outage: that of 30 nodes with 200 functions each.
const unrelatedFunctions = 6000

// mpregOutage calls a service that has stopped. Each call has a client of its own, as the calls of handlers do.
var mpregOutage = contender{
	name: "mpreg stubs",
	servers: []server{mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
		for i := range unrelatedFunctions {
			s.MustRegister(fmt.Sprintf("shop.Service%d/Method%d", i/20, i), echoMessage)
		}
		return nil
	})},
	connect: func(ctx context.Context, address string) (client, error) {
		_, provider, err := handlerNode(ctx, []string{address})
		if err != nil {
			return client{}, err
		}
		n, err := joinCluster(ctx, []string{address})
		if err != nil {
			return client{}, closedBecause(err, provider)
		}
		return failingCalls(n, func() grpc.ClientConnInterface { return mpreggrpc.Conn{Client: n.Client()} }), provider.Close()
	},
}

var grpcOutage = contender{name: "grpc-go", connect: func(ctx context.Context, _ string) (client, error) {
	address, provider, err := grpcOptions{}.serve(ctx, nil)
	if err != nil {
		return client{}, err
	}
	conn, err := grpcOptions{}.newClient(address)
	return failingCalls(conn, func() grpc.ClientConnInterface { return conn }), closedBecause(err, provider)
}}

// failingCalls returns a client whose operation succeeds if the service is unavailable.
func failingCalls(connection io.Closer, conn func() grpc.ClientConnInterface) client {
	return echoClientOf(connection, func(int) operation {
		return func(ctx context.Context) error {
			_, err := echopb.NewNetworkClient(conn()).Echo(ctx, new(echopb.Message))
			if code := status.Code(err); code != codes.Unavailable {
				return fmt.Errorf("a call of a service that is down ended with %v", code)
			}
			return nil
		}
	})
}
