package main

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// cbor is an option of clients: their default is JSON.
var cbor = mpreg.WithCodec(codec.CBOR{})

// echoFunction is not the node's own "echo", because that passes a value on
// without decoding it.
const echoFunction = "message"

func echoMessage(m Message) Message { return m }

func registerEcho(s *mpreg.Server) error { return s.Register(echoFunction, echoMessage) }

// mpregEcho returns a contender by the binary protocol. The node registers
// function.
func mpregEcho(name string, function any, opts ...mpreg.ClientOption) contender {
	return contender{name: name, servers: []server{echoNode(function)}, connect: echoClient(opts...)}
}

// mpregOptions uses what nodes in production use: calls have two locs and a
// header, and the node has metrics and asks an authorizer.
var mpregOptions = contender{
	name: "mpreg cbor, with options",
	servers: []server{mpregNode(mpreg.Config{}, []mpreg.ServerOption{
		mpreg.WithAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
			if mpreg.InfoFromContext(ctx).Headers["tenant"] != "a" {
				return errors.New("only tenant a may call this")
			}
			return nil
		}),
	}, func(s *mpreg.Server) error {
		return errors.Join(s.Register(echoFunction, echoMessage, "model-a", "gpu", "eu"), withMetrics(s))
	})},
	connect: echoClient(cbor, mpreg.At("model-a", "gpu"), mpreg.Header("tenant", "a")),
}

// mpregRelay calls a node that passes the calls on to the node with the
// function.
var mpregRelay = contender{
	name:    "mpreg cbor, relayed",
	servers: []server{echoNode(echoMessage), mpregNode(mpreg.Config{}, nil)},
	connect: echoClient(cbor),
}

// mpregReplicas is like mpregRelay, but the node has four providers to choose from.
var mpregReplicas = contender{
	name:    "mpreg cbor, four replicas",
	servers: append(slices.Repeat([]server{echoNode(echoMessage)}, 4), mpregNode(mpreg.Config{}, nil)),
	connect: echoClient(cbor),
}

// echoNode returns a server whose function echoes messages.
func echoNode(function any) server {
	return mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error { return s.Register(echoFunction, function) })
}

// mpregNode returns a server that is a node, and the peer of those before it.
func mpregNode(cfg mpreg.Config, opts []mpreg.ServerOption, setup ...func(*mpreg.Server) error) server {
	return func(ctx context.Context, before []string) (string, io.Closer, error) {
		cfg.Host = hostIP()
		cfg.Peers = before
		n, err := startNode(ctx, cfg, opts, setup...)
		if err != nil {
			return "", nil, err
		}
		if err := n.awaitMembers(ctx, 1+len(before)); err != nil {
			return "", nil, closedBecause(err, n)
		}
		address := n.URL()
		return address, n, nil
	}
}

// echoClient connects an mpreg client with the given options.
func echoClient(opts ...mpreg.ClientOption) func(context.Context, string) (client, error) {
	return func(ctx context.Context, address string) (client, error) {
		c, err := connectNode(ctx, address, opts...)
		if err != nil {
			return client{}, err
		}
		return echoClientOf(c, func(size int) operation { return messageCalls(c, size) }), nil
	}
}
