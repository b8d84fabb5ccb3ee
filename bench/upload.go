package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/bench/echopb"
)

// uploadOperation streams bytes from memory to a server, which counts and discards them.
const uploadOperation = "upload"

// uploadSection compares input streams with gRPC's client streaming. A gRPC program has to choose its
// message size, so several compete. Each is just below a power of two, to suit grpc-go's buffer pools.
var uploadSection = contenderSection("upload", []contender{
	{name: "mpreg", servers: []server{uploadNode}, connect: connectUploader},
	{name: "mpreg, relayed", servers: []server{uploadNode, mpregNode(mpreg.Config{}, nil)}, connect: connectUploader},
	grpcUpload("16 KiB", 16<<10), grpcUpload("32 KiB", 32<<10), grpcUpload("64 KiB", 64<<10),
	grpcUpload("256 KiB", 256<<10), grpcUpload("1 MiB", 1<<20),
}, func(s settings) []task {
	return []task{{Operation: uploadOperation, Size: s.bulk, Callers: 1, Span: s.span}}
}, uploadTables)

func uploadTables(s settings, results []*result) []table {
	t := table{
		title:   "Sequential uploads of " + mebibytes(s.bulk) + " as a stream. CPU time is summed over the client and the servers:",
		columns: []string{"upload", "MB/s", "vs fastest grpc-go", "CPU, ms per GB", "vs fastest grpc-go"},
	}
	speed := func(x sample) float64 { return rate(x) * float64(s.bulk) / 1e6 }
	cost := func(x sample) float64 { return cpu(x) * 1e6 / float64(s.bulk) }
	var fastest series
	for _, r := range results {
		if strings.HasPrefix(r.name, grpcGo.name) && r.series[0].median(speed) > fastest.median(speed) {
			fastest = r.series[0]
		}
	}
	for _, r := range results {
		own := r.series[0]
		t.add(r.name, number(own.median(speed)), own.to(fastest, speed), number(own.median(cost)), own.to(fastest, cost))
	}
	return []table{t}
}

// uploading returns a client whose upload function returns the number of bytes that arrived.
func uploading(connection io.Closer, upload func(ctx context.Context, data []byte) (int, error)) client {
	return client{Closer: connection, operations: map[string]sized{uploadOperation: func(size int) operation {
		data := largeValue(size)
		return func(ctx context.Context) error {
			n, err := upload(ctx, data)
			return arrived(n, size, err)
		}
	}}}
}

var uploadNode = mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
	return s.Register(uploadOperation, func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) })
})

func connectUploader(ctx context.Context, address string) (client, error) {
	c, err := connectNode(ctx, address)
	if err != nil {
		return client{}, err
	}
	return uploading(c, func(ctx context.Context, data []byte) (int, error) {
		return mpreg.Call[int](ctx, c, uploadOperation, mpreg.Input(bytes.NewReader(data)))
	}), nil
}

// grpcUploadService is what protoc-gen-go-grpc would generate for a client-streaming method.
var grpcUploadService = grpc.ServiceDesc{
	ServiceName: "mpreg.bench.Store",
	HandlerType: (*any)(nil),
	Streams: []grpc.StreamDesc{{
		StreamName: "Upload", ClientStreams: true,
		Handler: func(_ any, stream grpc.ServerStream) error {
			for total := 0; ; {
				m := new(echopb.Message)
				if err := stream.RecvMsg(m); errors.Is(err, io.EOF) {
					return stream.SendMsg(&echopb.Message{N: int64(total)})
				} else if err != nil {
					return err
				}
				total += len(m.GetData())
			}
		},
	}},
}

func serveGRPCUpload(ctx context.Context, _ []string) (string, io.Closer, error) {
	l, err := listen(ctx)
	if err != nil {
		return "", nil, err
	}
	s := grpc.NewServer()
	s.RegisterService(&grpcUploadService, nil)
	return l.Addr().String(), inBackground(func() error { return s.Serve(l) }, s.Stop, grpc.ErrServerStopped), nil
}

// grpcUpload returns a contender whose encoded messages have at most the given size.
func grpcUpload(label string, messageBytes int) contender {
	const overhead = 16 // of a message besides its data
	connect := func(_ context.Context, address string) (client, error) {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return client{}, err
		}
		return uploading(conn, func(ctx context.Context, data []byte) (int, error) {
			stream, err := conn.NewStream(ctx, &grpcUploadService.Streams[0], "/mpreg.bench.Store/Upload", grpc.StaticMethod())
			if err != nil {
				return 0, err
			}
			for chunk := range slices.Chunk(data, messageBytes-overhead) {
				if stream.SendMsg(&echopb.Message{Data: chunk}) != nil {
					break // RecvMsg reports why
				}
			}
			reply := new(echopb.Message)
			err = errors.Join(stream.CloseSend(), stream.RecvMsg(reply))
			return int(reply.GetN()), err
		}), nil
	}
	return contender{name: grpcGo.name + ", " + label, servers: []server{serveGRPCUpload}, connect: connect}
}
