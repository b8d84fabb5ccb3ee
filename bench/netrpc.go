package main

import (
	"context"
	"crypto/tls"
	"encoding/gob"
	"io"
	"net"
	"net/rpc"
	"net/rpc/jsonrpc"

	"github.com/mpreg/mpreg/bench/echopb"
)

var (
	// netRPC has gob carry messages in the protobuf format, which is faster than gob's own. It has no deadlines.
	netRPC = peer{name: baseline, serve: serveRPCMethod, dial: dialRPCMethod}

	jsonRPC = contender{
		name:    "net/rpc/jsonrpc",
		servers: []server{serveRPC(func(s *rpc.Server, conn net.Conn) { s.ServeCodec(jsonrpc.NewServerCodec(conn)) })},
		connect: connectJSONRPC,
	}
)

// rpcMethod serves a method whose message has the type M.
type rpcMethod[M gob.GobEncoder] struct{ method method }

// Reply lets a handler return its argument without copying it. It is exported for net/rpc.
type Reply struct{ gob.GobEncoder }

func (r rpcMethod[M]) Echo(in M, out *Reply) error {
	out.GobEncoder = in
	return r.method.handle(context.Background())
}

func serveRPCMethod(ctx context.Context, m method) (string, io.Closer, error) {
	var receiver any
	switch m.empty().(type) {
	case *echopb.Record:
		receiver = rpcMethod[*echopb.Record]{m}
	case *echopb.Order:
		receiver = rpcMethod[*echopb.Order]{m}
	default:
		receiver = rpcMethod[*echopb.Message]{m}
	}
	return startRPC(ctx, receiver, serveGob)
}

func dialRPCMethod(ctx context.Context, address string, m method) (invoker, io.Closer, error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	c := rpc.NewClient(conn)
	return func(_ context.Context, in echopb.Payload) (echopb.Payload, error) {
		out := m.empty()
		return out, c.Call("Service.Echo", in, out)
	}, c, nil
}

// rpcService has the methods for plain Go values. Each returns its argument.
type rpcService struct{}

func (rpcService) Echo(in, out *Message) error               { *out = *in; return nil }
func (rpcService) Bytes(in []byte, out *[]byte) error        { *out = in; return nil }
func (rpcService) Floats(in []float32, out *[]float32) error { *out = in; return nil }
func (rpcService) Order(in Order, out *Order) error          { *out = in; return nil }

// startRPC serves the methods of receiver. serve chooses the protocol of a connection.
func startRPC(ctx context.Context, receiver any, serve func(*rpc.Server, net.Conn)) (string, io.Closer, error) {
	s := rpc.NewServer()
	if err := s.RegisterName("Service", receiver); err != nil {
		return "", nil, err
	}
	return accept(ctx, func(c net.Conn) { serve(s, c) })
}

func serveGob(s *rpc.Server, conn net.Conn) { s.ServeConn(conn) }

// serveRPC returns a server of rpcService.
func serveRPC(serve func(*rpc.Server, net.Conn)) server {
	return func(ctx context.Context, _ []string) (string, io.Closer, error) {
		return startRPC(ctx, rpcService{}, serve)
	}
}

// serveRPCOverTLS serves rpcService with gob over TLS.
func serveRPCOverTLS(ctx context.Context, before []string) (string, io.Closer, error) {
	config, err := tlsConfig()
	if err != nil {
		return "", nil, err
	}
	return serveRPC(func(s *rpc.Server, conn net.Conn) { s.ServeConn(tls.Server(conn, config)) })(ctx, before)
}

func connectJSONRPC(ctx context.Context, address string) (client, error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return client{}, err
	}
	c := jsonrpc.NewClient(conn)
	return echoing(c, func(_ context.Context, m Message) (reply Message, err error) {
		err = c.Call("Service.Echo", &m, &reply) // package rpc does not support contexts
		return reply, err
	}), nil
}

// overGob returns a contender that echoes the payload with net/rpc.
func (p payload[T]) overGob(withTLS bool) contender {
	servers, method := []server{serveRPC(serveGob)}, "Service."+p.function
	if withTLS {
		servers = []server{serveRPCOverTLS}
	}
	return contender{servers: servers, connect: func(ctx context.Context, address string) (client, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return client{}, err
		}
		if withTLS {
			config, err := tlsConfig()
			if err != nil {
				return client{}, closedBecause(err, conn)
			}
			conn = tls.Client(conn, config)
		}
		c := rpc.NewClient(conn)
		return scenarioClient(c, func(size int) operation {
			return p.operation(size, func(_ context.Context, in T) (out T, err error) {
				err = c.Call(method, in, &out)
				return out, err
			})
		}), nil
	}}
}
