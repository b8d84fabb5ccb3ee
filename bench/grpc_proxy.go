package main

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg/bench/echopb"
)

// serveProxy starts the least that does a gateway's job with grpc-go: it relays bytes and metadata to the first server.
func (o grpcOptions) serveProxy(ctx context.Context, before []string) (string, io.Closer, error) {
	o.client = append(slices.Clip(o.client), grpc.WithDefaultCallOptions(grpc.ForceCodecV2(rawCodec{})))
	backend, err := o.newClient(before[0])
	if err != nil {
		return "", nil, err
	}
	relay := func(_ any, in grpc.ServerStream) error { return relayCall(in, backend) }
	s := grpc.NewServer(append(slices.Clip(o.server), grpc.ForceServerCodecV2(rawCodec{}), grpc.UnknownServiceHandler(relay))...)
	address, serving, err := startGRPC(ctx, s)
	if err != nil {
		return "", nil, closedBecause(err, backend)
	}
	return address, closers{backend, serving}, nil
}

// relayCall relays a call with one request.
func relayCall(in grpc.ServerStream, backend *grpc.ClientConn) error {
	method, _ := grpc.MethodFromServerStream(in)
	md, _ := metadata.FromIncomingContext(in.Context())
	streams := slices.ContainsFunc(echopb.Network_ServiceDesc.Streams, func(d grpc.StreamDesc) bool { return d.StreamName == path.Base(method) })
	out, err := backend.NewStream(metadata.NewOutgoingContext(in.Context(), md), &grpc.StreamDesc{ServerStreams: streams}, method)
	if err != nil {
		return err
	}
	if err := relayMessage(in, out); err != nil {
		return err
	}
	header, _ := out.Header() // receiving reports the error
	err = in.SetHeader(header)
	for more := true; more && err == nil; more = streams {
		err = relayMessage(out, in)
	}
	in.SetTrailer(out.Trailer())
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func relayMessage(from interface{ RecvMsg(any) error }, to interface{ SendMsg(any) error }) error {
	var message mem.BufferSlice
	if err := from.RecvMsg(&message); err != nil {
		return err
	}
	return to.SendMsg(&message)
}

// rawCodec passes grpc-go's buffers from one stream to another without copying them.
type rawCodec struct{}

// Name implements encoding.CodecV2.
func (rawCodec) Name() string { return "proto" }

// Marshal implements encoding.CodecV2.
func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	message, _ := v.(*mem.BufferSlice)
	return *message, nil
}

// Unmarshal implements encoding.CodecV2.
func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	message, _ := v.(*mem.BufferSlice)
	data.Ref()
	*message = data
	return nil
}
