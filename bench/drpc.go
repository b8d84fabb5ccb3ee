package main

import (
	"context"
	"fmt"
	"io"
	"net"

	"storj.io/drpc"
	"storj.io/drpc/drpcconn"
	"storj.io/drpc/drpcserver"

	"github.com/mpreg/mpreg/bench/echopb"
)

var dRPC = peer{name: "drpc", serve: serveDRPC, dial: dialDRPC, unshared: true}

func serveDRPC(ctx context.Context, m method) (string, io.Closer, error) {
	s := drpcserver.New(drpcHandler{m})
	serving := context.WithoutCancel(ctx)
	return accept(ctx, func(conn net.Conn) { _ = s.ServeOne(serving, conn) }) // the client reports errors
}

func dialDRPC(ctx context.Context, address string, m method) (invoker, io.Closer, error) {
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, nil, err
	}
	c := drpcconn.New(conn)
	return func(ctx context.Context, in echopb.Payload) (echopb.Payload, error) {
		out := m.empty()
		return out, c.Invoke(ctx, echoProcedure, drpcEncoding{}, in, out)
	}, c, nil
}

type drpcHandler struct{ method method }

// HandleRPC implements drpc.Handler.
func (h drpcHandler) HandleRPC(s drpc.Stream, _ string) error {
	message := h.method.empty()
	if err := s.MsgRecv(message, drpcEncoding{}); err != nil {
		return err
	}
	if err := h.method.handle(s.Context()); err != nil {
		return err
	}
	return s.MsgSend(message, drpcEncoding{})
}

// drpcEncoding encodes an echopb.Payload without reflection.
type drpcEncoding struct{}

// Marshal implements drpc.Encoding.
func (e drpcEncoding) Marshal(v drpc.Message) ([]byte, error) { return e.MarshalAppend(nil, v) }

// MarshalAppend lets drpc reuse its buffers.
func (drpcEncoding) MarshalAppend(b []byte, v drpc.Message) ([]byte, error) {
	m, err := asPayload(v)
	if err != nil {
		return nil, err
	}
	return m.AppendWire(b), nil
}

// Unmarshal implements drpc.Encoding.
func (drpcEncoding) Unmarshal(data []byte, v drpc.Message) error {
	m, err := asPayload(v)
	if err != nil {
		return err
	}
	return m.ParseWire(data)
}

func asPayload(v any) (echopb.Payload, error) {
	m, ok := v.(echopb.Payload)
	if !ok {
		return nil, fmt.Errorf("%T is not an echopb.Payload", v)
	}
	return m, nil
}
