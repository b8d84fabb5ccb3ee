package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"

	"github.com/mpreg/mpreg/bench/echopb"
)

// networkServer has the gRPC handlers behind a networkStub.
type networkServer struct {
	echopb.UnimplementedNetworkServer
	first service // only for FetchOnServer
}

func (networkServer) Echo(_ context.Context, m *echopb.Message) (*echopb.Message, error) {
	return m, nil
}

func (networkServer) EchoOrder(_ context.Context, o *echopb.Order) (*echopb.Order, error) {
	return o, nil
}

func (networkServer) EchoVector(_ context.Context, v *echopb.Vector) (*echopb.Vector, error) {
	return v, nil
}

func (networkServer) LookUp(_ context.Context, m *echopb.Message) (*echopb.Message, error) {
	awaitMiss(int(m.GetN()))
	return m, nil
}

func (networkServer) Fetch(_ context.Context, m *echopb.Message) (*echopb.Message, error) {
	return &echopb.Message{Data: largeValue(int(m.GetN()))}, nil
}

func (s networkServer) FetchOnServer(ctx context.Context, m *echopb.Message) (*echopb.Message, error) {
	data, err := s.first.fetch(ctx, int(m.GetN()))
	return &echopb.Message{N: int64(len(data))}, err
}

func (networkServer) Download(request *echopb.Message, stream echopb.Network_DownloadServer) error {
	var f feed
	if err := json.Unmarshal(request.GetData(), &f); err != nil {
		return err
	}
	return sendItems(stream.Send, f.items())
}

func (networkServer) Upload(stream echopb.Network_UploadServer) error {
	header, err := stream.Recv()
	if err != nil {
		return err
	}
	n, err := countItems(int(header.GetN()), receiveItems(stream.Recv))
	if err != nil {
		return err
	}
	return stream.SendAndClose(&echopb.Message{N: int64(n)})
}

func (networkServer) EchoStream(stream echopb.Network_EchoStreamServer) error {
	return sendItems(stream.Send, receiveItems(stream.Recv))
}

// sendItems reuses one message, which send has encoded when it returns.
func sendItems(send func(*echopb.Message) error, items iter.Seq2[Message, error]) error {
	m := new(echopb.Message)
	for item, err := range items {
		if err != nil {
			return err
		}
		m.Name = item.Name
		m.N = int64(item.N)
		m.Data = item.Data
		if err := send(m); err != nil {
			return err
		}
	}
	return nil
}

func receiveItems(receive func() (*echopb.Message, error)) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for {
			m, err := receive()
			if errors.Is(err, io.EOF) {
				return
			}
			if !yield(fromProto(m), err) || err != nil {
				return
			}
		}
	}
}
