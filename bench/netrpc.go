package main

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/rpc"
	"net/rpc/jsonrpc"
)

var (
	netRPC = contender{
		name:    baseline,
		servers: []server{serveRPC(func(s *rpc.Server, conn net.Conn) { s.ServeConn(conn) })},
		connect: connectRPC(rpc.NewClient),
	}
	jsonRPC = contender{
		name:    "net/rpc/jsonrpc",
		servers: []server{serveRPC(func(s *rpc.Server, conn net.Conn) { s.ServeCodec(jsonrpc.NewServerCodec(conn)) })},
		connect: connectRPC(jsonrpc.NewClient),
	}
)

// rpcService has the methods that net/rpc serves. Each returns its argument.
type rpcService struct{}

func (rpcService) Echo(in, out *Message) error               { *out = *in; return nil }
func (rpcService) Bytes(in []byte, out *[]byte) error        { *out = in; return nil }
func (rpcService) Floats(in []float32, out *[]float32) error { *out = in; return nil }
func (rpcService) Order(in Order, out *Order) error          { *out = in; return nil }

// serveRPC returns a net/rpc server. serve chooses the protocol of a connection.
func serveRPC(serve func(*rpc.Server, net.Conn)) server {
	return func(ctx context.Context, _ []string) (string, io.Closer, error) {
		s := rpc.NewServer()
		if err := s.RegisterName("Service", rpcService{}); err != nil {
			return "", nil, err
		}
		return accept(ctx, func(c net.Conn) { serve(s, c) })
	}
}

// serveRPCOverTLS is the server of netRPC with TLS.
func serveRPCOverTLS(ctx context.Context, before []string) (string, io.Closer, error) {
	config, err := tlsConfig()
	if err != nil {
		return "", nil, err
	}
	return serveRPC(func(s *rpc.Server, conn net.Conn) { s.ServeConn(tls.Server(conn, config)) })(ctx, before)
}

func connectRPC(over func(io.ReadWriteCloser) *rpc.Client) func(context.Context, string) (client, error) {
	return func(ctx context.Context, address string) (client, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return client{}, err
		}
		c := over(conn)
		return echoing(c, func(_ context.Context, m Message) (reply Message, err error) {
			err = c.Call("Service.Echo", &m, &reply) // package rpc does not support contexts
			return reply, err
		}), nil
	}
}

// overGob returns a contender that echoes the payload with net/rpc.
func (p payload[T]) overGob(withTLS bool) contender {
	servers, method := netRPC.servers, "Service."+p.function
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
