package main

import (
	"context"
	"io"
	"iter"
)

// service is a connection to the functions that mpreg and grpc-go both provide for the network sections.
type service interface {
	io.Closer

	echo(ctx context.Context, m Message) (Message, error)
	echoFloats(ctx context.Context, values []float32) ([]float32, error)

	// lookUp is an echo that calls awaitMiss.
	lookUp(ctx context.Context, m Message) (Message, error)

	// fetch returns largeValue(size).
	fetch(ctx context.Context, size int) ([]byte, error)

	// fetchOnServer has the last server fetch a value from the first, and returns its length.
	fetchOnServer(ctx context.Context, size int) (int, error)

	// download has the server send a feed.
	download(ctx context.Context, f feed) iter.Seq2[Message, error]

	// upload sends a feed, and returns the number of items that the server has checked.
	upload(ctx context.Context, f feed) (int, error)

	// echoStream opens a stream that returns each item. echo is for one caller, who must call stop.
	echoStream(ctx context.Context) (echo func(context.Context, Message) (Message, error), stop func(), err error)

	// echoFeed sends a feed on such a stream without waiting for each echo, and returns the number of items that came back.
	echoFeed(ctx context.Context, f feed) (int, error)
}

// nestedOperation is an echo of nested protobuf messages, which only stubs have.
const nestedOperation = "nested"

// dialService connects to the server at an address.
type dialService func(ctx context.Context, address string) (service, error)

// serviceContender returns a contender whose client echoes messages and runs the experiments.
func serviceContender(name string, dial dialService, servers ...server) contender {
	connect := func(ctx context.Context, address string) (client, error) {
		s, err := dial(ctx, address)
		if err != nil {
			return client{}, err
		}
		idle := &idleConnections{dial: func(ctx context.Context) (service, error) { return dial(ctx, address) }}
		c := client{Closer: closers{s, idle}, operations: serviceOperations(s)}
		if stub, ok := s.(networkStub); ok {
			c.operations[nestedOperation] = stub.echoOrders
		}
		c.experiments = serviceExperiments(s)
		c.experiments[idleExperiment] = idle.open
		return c, nil
	}
	return contender{name: name, servers: servers, connect: connect}
}
