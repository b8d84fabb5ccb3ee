package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"runtime"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/mpreg/mpreg/bench/echopb"
)

// grpcOptions configures both ends of a connection.
type grpcOptions struct {
	server []grpc.ServerOption
	client []grpc.DialOption
}

var (
	// grpcDefaults leaves the windows to grpc-go's estimate of the bandwidth-delay product.
	grpcDefaults = grpcOptions{
		client: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage))},
	}

	// grpcTuning is for short distances: a codec without reflection, reused goroutines, and large fixed windows.
	grpcTuning = grpcOptions{
		server: []grpc.ServerOption{
			grpc.ForceServerCodecV2(messageCodec{}),
			grpc.NumStreamWorkers(uint32(32 * runtime.GOMAXPROCS(0))),
			grpc.StaticStreamWindowSize(1 << 20),
			grpc.StaticConnWindowSize(8 << 20),
		},
		client: []grpc.DialOption{
			grpc.WithDefaultCallOptions(grpc.ForceCodecV2(messageCodec{})),
			grpc.WithStaticStreamWindowSize(1 << 20),
			grpc.WithStaticConnWindowSize(8 << 20),
		},
	}

	grpcDefaultService = serviceContender("grpc-go", grpcDefaults.dial, grpcDefaults.serve)
	grpcTunedService   = serviceContender("tuned grpc-go", grpcTuning.dial, grpcTuning.serve)
	grpcTwoServers     = serviceContender("grpc-go, two servers", grpcDefaults.dial, slices.Repeat([]server{grpcDefaults.serve}, 2)...)
)

const networkService = "mpreg.bench.Network"

// serve starts a server. It fetches values from the first server, if it is not the first itself.
func (o grpcOptions) serve(ctx context.Context, before []string) (string, io.Closer, error) {
	var running closers
	var first service
	if len(before) > 0 {
		var err error
		first, err = o.dial(ctx, before[0])
		if err != nil {
			return "", nil, err
		}
		running = append(running, first)
	}
	l, err := listen(ctx)
	if err != nil {
		return "", nil, closedBecause(err, running)
	}
	s := grpc.NewServer(o.server...)
	s.RegisterService(describeNetworkService(first), nil)
	running = append(running, inBackground(func() error { return s.Serve(l) }, s.Stop, grpc.ErrServerStopped))
	return l.Addr().String(), running, nil
}

// describeNetworkService returns what protoc-gen-go-grpc would generate, with the handlers.
func describeNetworkService(first service) *grpc.ServiceDesc {
	return &grpc.ServiceDesc{
		ServiceName: networkService,
		HandlerType: (*any)(nil),
		Methods: []grpc.MethodDesc{
			unaryMethod("Echo", func(_ context.Context, m *echopb.Message) (*echopb.Message, error) { return m, nil }),
			unaryMethod("Fetch", func(_ context.Context, m *echopb.Message) (*echopb.Message, error) {
				return &echopb.Message{Data: largeValue(int(m.GetN()))}, nil
			}),
			unaryMethod("FetchOnServer", func(ctx context.Context, m *echopb.Message) (*echopb.Message, error) {
				data, err := first.fetch(ctx, int(m.GetN()))
				return &echopb.Message{N: int64(len(data))}, err
			}),
		},
		Streams: []grpc.StreamDesc{downloadStream, uploadStream, echoStream},
	}
}

func unaryMethod(name string, f func(context.Context, *echopb.Message) (*echopb.Message, error)) grpc.MethodDesc {
	handler := func(_ any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		m := new(echopb.Message)
		if err := decode(m); err != nil {
			return nil, err
		}
		return f(ctx, m)
	}
	return grpc.MethodDesc{MethodName: name, Handler: handler}
}

var (
	// The request's data is a feed in JSON.
	downloadStream = grpc.StreamDesc{StreamName: "Download", ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		request := new(echopb.Message)
		if err := s.RecvMsg(request); err != nil {
			return err
		}
		var f feed
		if err := json.Unmarshal(request.GetData(), &f); err != nil {
			return err
		}
		return sendItems(s, f.items())
	}}

	// The first message has the size of the items.
	uploadStream = grpc.StreamDesc{StreamName: "Upload", ClientStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		header := new(echopb.Message)
		if err := s.RecvMsg(header); err != nil {
			return err
		}
		n, err := countItems(int(header.GetN()), receiveItems(s))
		if err != nil {
			return err
		}
		return s.SendMsg(&echopb.Message{N: int64(n)})
	}}

	echoStream = grpc.StreamDesc{StreamName: "EchoStream", ClientStreams: true, ServerStreams: true, Handler: func(_ any, s grpc.ServerStream) error {
		return sendItems(s, receiveItems(s))
	}}
)

// messageStream is either end of a gRPC stream.
type messageStream interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// sendItems reuses one message, which SendMsg has encoded when it returns.
func sendItems(s messageStream, items iter.Seq2[Message, error]) error {
	m := new(echopb.Message)
	for item, err := range items {
		if err != nil {
			return err
		}
		m.Name = item.Name
		m.N = int64(item.N)
		m.Data = item.Data
		if err := s.SendMsg(m); err != nil {
			return err
		}
	}
	return nil
}

func receiveItems(s messageStream) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for {
			m := new(echopb.Message)
			err := s.RecvMsg(m)
			if errors.Is(err, io.EOF) {
				return
			}
			if !yield(fromProto(m), err) || err != nil {
				return
			}
		}
	}
}

type grpcClient struct{ *grpc.ClientConn }

func (o grpcOptions) dial(ctx context.Context, address string) (service, error) {
	opts := append(slices.Clip(o.client), grpc.WithTransportCredentials(insecure.NewCredentials()))
	conn, err := grpc.NewClient("passthrough:///"+address, opts...)
	if err != nil {
		return nil, err
	}
	c := grpcClient{conn}
	if _, err := c.fetch(ctx, 0); err != nil { // the first call connects
		return nil, closedBecause(err, c)
	}
	return c, nil
}

func (c grpcClient) call(ctx context.Context, method string, request *echopb.Message) (Message, error) {
	response := new(echopb.Message)
	err := c.Invoke(ctx, "/"+networkService+"/"+method, request, response)
	return fromProto(response), err
}

func (c grpcClient) open(ctx context.Context, desc *grpc.StreamDesc) (grpc.ClientStream, error) {
	return c.NewStream(ctx, desc, "/"+networkService+"/"+desc.StreamName)
}

func (c grpcClient) echo(ctx context.Context, m Message) (Message, error) {
	return c.call(ctx, "Echo", toProto(m))
}

func (c grpcClient) fetch(ctx context.Context, size int) ([]byte, error) {
	response, err := c.call(ctx, "Fetch", &echopb.Message{N: int64(size)})
	return response.Data, err
}

func (c grpcClient) fetchOnServer(ctx context.Context, size int) (int, error) {
	response, err := c.call(ctx, "FetchOnServer", &echopb.Message{N: int64(size)})
	return response.N, err
}

func (c grpcClient) download(ctx context.Context, f feed) iter.Seq2[Message, error] {
	s, err := c.startDownload(ctx, f)
	if err != nil {
		return func(yield func(Message, error) bool) { yield(Message{}, err) }
	}
	return receiveItems(s)
}

func (c grpcClient) startDownload(ctx context.Context, f feed) (grpc.ClientStream, error) {
	request, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	s, err := c.open(ctx, &downloadStream)
	if err != nil {
		return nil, err
	}
	return s, errors.Join(s.SendMsg(&echopb.Message{Data: request}), s.CloseSend())
}

func (c grpcClient) upload(ctx context.Context, f feed) (int, error) {
	s, err := c.open(ctx, &uploadStream)
	if err != nil {
		return 0, err
	}
	response := new(echopb.Message)
	err = errors.Join(s.SendMsg(&echopb.Message{N: int64(f.Bytes)}), sendItems(s, f.items()), s.CloseSend(), s.RecvMsg(response))
	return int(response.GetN()), err
}

func (c grpcClient) echoStream(ctx context.Context) (func(context.Context, Message) (Message, error), func(), error) {
	ctx, cancel := context.WithCancel(ctx)
	s, err := c.open(ctx, &echoStream)
	if err != nil {
		cancel()
		return nil, nil, err
	}
	echo := func(_ context.Context, m Message) (Message, error) {
		if err := s.SendMsg(toProto(m)); err != nil {
			return Message{}, err
		}
		response := new(echopb.Message)
		err := s.RecvMsg(response)
		return fromProto(response), err
	}
	return echo, cancel, nil
}
