package main

import (
	"context"
	"io"

	"github.com/containerd/ttrpc"

	"github.com/mpreg/mpreg/bench/echopb"
)

var ttRPC = peer{name: "ttrpc", serve: serveTTRPC, dial: dialTTRPC}

func serveTTRPC(ctx context.Context, m method) (string, io.Closer, error) {
	s, err := ttrpc.NewServer()
	if err != nil {
		return "", nil, err
	}
	s.Register(echoService, map[string]ttrpc.Method{echoMethod: m.serve})
	l, err := listen(ctx)
	if err != nil {
		return "", nil, err
	}
	stop := func() { _ = s.Close() }                                        // the listener's error: Serve returns it too
	serve := func() error { return s.Serve(context.WithoutCancel(ctx), l) } // or each call would register with ctx
	return l.Addr().String(), inBackground(serve, stop, ttrpc.ErrServerClosed), nil
}

func dialTTRPC(ctx context.Context, address string, m method) (invoker, io.Closer, error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	c := ttrpc.NewClient(conn)
	return func(ctx context.Context, in echopb.Payload) (echopb.Payload, error) {
		out := m.empty()
		return out, c.Call(ctx, echoService, echoMethod, in, out)
	}, c, nil
}
