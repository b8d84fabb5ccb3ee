package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg/bench/echopb"
)

// networkStub implements service with the generated gRPC client, over a connection of either library.
type networkStub struct {
	io.Closer
	stub echopb.NetworkClient
}

// connectStub returns once a call has succeeded. It takes ownership of connection.
func connectStub(ctx context.Context, conn grpc.ClientConnInterface, connection io.Closer) (service, error) {
	c := networkStub{connection, echopb.NewNetworkClient(conn)}
	if _, err := c.fetch(ctx, 0); err != nil {
		return nil, closedBecause(err, c)
	}
	return c, nil
}

func (c networkStub) echo(ctx context.Context, m Message) (Message, error) {
	response, err := c.stub.Echo(ctx, toProto(m))
	return fromProto(response), err
}

func (c networkStub) echoFloats(ctx context.Context, values []float32) ([]float32, error) {
	response, err := c.stub.EchoVector(ctx, &echopb.Vector{Values: values})
	return response.GetValues(), err
}

func (c networkStub) lookUp(ctx context.Context, m Message) (Message, error) {
	response, err := c.stub.LookUp(ctx, toProto(m))
	return fromProto(response), err
}

// echoOrders returns an operation that echoes nested messages of about size bytes.
func (c networkStub) echoOrders(size int) operation {
	order := echopb.NewOrder()
	for proto.Size(order) < size {
		order.Lines = append(order.Lines, order.GetLines()[0])
	}
	return numbered(func(ctx context.Context, n int64) (int64, error) {
		order.N = n
		response, err := c.stub.EchoOrder(ctx, order)
		return response.GetN(), err
	})
}

func (c networkStub) fetch(ctx context.Context, size int) ([]byte, error) {
	response, err := c.stub.Fetch(ctx, &echopb.Message{N: int64(size)})
	return response.GetData(), err
}

func (c networkStub) fetchOnServer(ctx context.Context, size int) (int, error) {
	response, err := c.stub.FetchOnServer(ctx, &echopb.Message{N: int64(size)})
	return int(response.GetN()), err
}

func (c networkStub) download(ctx context.Context, f feed) iter.Seq2[Message, error] {
	stream, err := c.startDownload(ctx, f)
	if err != nil {
		return func(yield func(Message, error) bool) { yield(Message{}, err) }
	}
	return receiveItems(stream.Recv)
}

func (c networkStub) startDownload(ctx context.Context, f feed) (echopb.Network_DownloadClient, error) {
	request, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	return c.stub.Download(ctx, &echopb.Message{Data: request})
}

func (c networkStub) upload(ctx context.Context, f feed) (int, error) {
	stream, err := c.stub.Upload(ctx)
	if err != nil {
		return 0, err
	}
	if err := stream.Send(&echopb.Message{N: int64(f.Bytes)}); err != nil {
		return 0, err
	}
	sendErr := sendItems(stream.Send, f.items())
	response, err := stream.CloseAndRecv() // it has the cause if sending failed
	return int(response.GetN()), errors.Join(sendErr, err)
}

func (c networkStub) echoStream(ctx context.Context) (func(context.Context, Message) (Message, error), func(), error) {
	ctx, cancel := context.WithCancel(ctx)
	stream, err := c.stub.EchoStream(ctx)
	if err != nil {
		cancel()
		return nil, nil, err
	}
	echo := func(_ context.Context, m Message) (Message, error) {
		if err := stream.Send(toProto(m)); err != nil {
			return Message{}, err
		}
		response, err := stream.Recv()
		return fromProto(response), err
	}
	return echo, cancel, nil
}

func (c networkStub) echoFeed(ctx context.Context, f feed) (echoed int, err error) {
	directions, ctx := errgroup.WithContext(ctx)
	stream, err := c.stub.EchoStream(ctx)
	if err != nil {
		return 0, err
	}
	directions.Go(func() error {
		if err := sendItems(stream.Send, f.items()); err != nil {
			return err
		}
		return stream.CloseSend()
	})
	directions.Go(func() (err error) {
		echoed, err = countItems(f.Bytes, receiveItems(stream.Recv))
		return err
	})
	err = directions.Wait()
	return echoed, err
}
