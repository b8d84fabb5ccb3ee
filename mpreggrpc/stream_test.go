package mpreggrpc_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregproto"
)

func echo(stream bidiStream) error {
	response := new(pb.StreamingOutputCallResponse) // reused
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		response.Payload = r.GetPayload()
		if err := stream.Send(response); err != nil {
			return err
		}
	}
}

func TestSendAllBeforeReceiving(t *testing.T) {
	const n = 2000
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		sent := make(chan struct{})
		stream, err := connect(service{bidi: func(s bidiStream) error {
			<-sent
			return echo(s)
		}}).FullDuplexCall(t.Context())
		must(t, err)
		request := new(pb.StreamingOutputCallRequest) // reused
		for i := range n {
			request.Payload = payload(strconv.Itoa(i))
			must(t, stream.Send(request))
		}
		close(sent)
		must(t, stream.CloseSend())
		for i := range n {
			if got, err := stream.Recv(); string(got.GetPayload().GetBody()) != strconv.Itoa(i) {
				t.Fatalf("response %d: got %v, %v", i, got, err)
			}
		}
		for range 2 {
			if _, err := stream.Recv(); err != io.EOF {
				t.Errorf("got %v, want io.EOF", err)
			}
		}
		<-stream.Context().Done()
	})
}

// TestEarlyHeader has a caller that sends nothing until it has the header.
func TestEarlyHeader(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{up: func(s upStream) error {
			md, _ := metadata.FromIncomingContext(s.Context())
			s.SendHeader(metadata.MD{"offset": md["file"]})
			r, err := s.Recv()
			if err != nil {
				return err
			}
			response := &pb.StreamingInputCallResponse{AggregatedPayloadSize: int32(len(r.GetPayload().GetBody()))}
			err = s.SendAndClose(response)
			response.Reset()
			s.SetTrailer(metadata.Pairs("stored", "yes"))
			return err
		}})
		stream, err := stub.StreamingInputCall(metadata.AppendToOutgoingContext(t.Context(), "file", "7"))
		must(t, err)
		if header, err := stream.Header(); len(header["offset"]) != 1 || header["offset"][0] != "7" {
			t.Errorf("got the header %v, %v", header, err)
		}
		must(t, stream.Send(&pb.StreamingInputCallRequest{Payload: payload("abc")}))
		if got, err := stream.CloseAndRecv(); got.GetAggregatedPayloadSize() != 3 || stream.Trailer()["stored"] == nil {
			t.Errorf("got %v, %v and the trailer %v", got, err, stream.Trailer())
		}
	})
}

func TestErrorAfterMessages(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{down: func(r *pb.StreamingOutputCallRequest, s downStream) error {
			s.SetHeader(metadata.Pairs("h", "1"))
			s.SetHeader(metadata.Pairs("h", "2"))
			s.Send(&pb.StreamingOutputCallResponse{Payload: r.GetPayload()})
			s.Send(nil)
			if s.SetHeader(metadata.Pairs("h", "3")) == nil {
				t.Error("SetHeader succeeds after a message")
			}
			s.SetTrailer(metadata.Pairs("t", "1"))
			return status.Error(codes.DataLoss, "gone")
		}})
		stream, err := stub.StreamingOutputCall(t.Context(), &pb.StreamingOutputCallRequest{Payload: payload("a")})
		must(t, err)
		response := new(pb.StreamingOutputCallResponse) // reused
		for _, want := range []string{"a", ""} {
			if err := stream.RecvMsg(response); err != nil || string(response.GetPayload().GetBody()) != want {
				t.Errorf("got %v, %v; want %q", response, err, want)
			}
		}
		_, err = stream.Recv()
		wantCode(t, err, codes.DataLoss)
		if header, _ := stream.Header(); strings.Join(header["h"], "") != "12" || stream.Trailer()["t"] == nil {
			t.Errorf("got the header %v and the trailer %v", header, stream.Trailer())
		}
	})
}

func TestSendAfterHandlerFailed(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{up: func(upStream) error { return status.Error(codes.Aborted, "") }}).StreamingInputCall(t.Context())
		must(t, err)
		for err == nil {
			err = stream.Send(&pb.StreamingInputCallRequest{Payload: payload(strings.Repeat("x", 10_000))})
		}
		if err != io.EOF {
			t.Errorf("Send: got %v, want io.EOF", err)
		}
		_, err = stream.CloseAndRecv()
		wantCode(t, err, codes.Aborted)
		if header, err := stream.Header(); header != nil || err != nil {
			t.Errorf("got the header %v, %v", header, err)
		}
	})
}

func TestCanceledInputIsNotComplete(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		results := make(chan error)
		ctx, cancel := context.WithCancel(t.Context())
		stream, err := connect(service{up: func(s upStream) (err error) {
			for err == nil {
				_, err = s.Recv()
				results <- err
			}
			return err
		}}).StreamingInputCall(ctx)
		must(t, err)
		must(t, stream.Send(nil))
		must(t, <-results)
		cancel()
		wantCode(t, <-results, codes.Canceled)
		wantCode(t, stream.RecvMsg(new(pb.StreamingInputCallResponse)), codes.Canceled)
	})
}

func TestMissingResponse(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{up: func(upStream) error { return nil }}).StreamingInputCall(t.Context())
		must(t, err)
		_, err = stream.CloseAndRecv()
		wantCode(t, err, codes.Internal)
	})
}

func TestGoroutinesOutliveHandler(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		results := make(chan error)
		stream, err := connect(service{bidi: func(s bidiStream) error {
			go func() {
				_, err := s.Recv()
				results <- err
				results <- s.Send(nil)
			}()
			<-time.After(time.Second)
			return nil
		}}).FullDuplexCall(t.Context())
		must(t, err)
		if _, err := stream.Recv(); err != io.EOF {
			t.Errorf("got %v, want io.EOF", err)
		}
		for _, call := range []string{"Recv", "Send"} {
			if err := <-results; err == nil || err == io.EOF {
				t.Errorf("a late %s returns %v", call, err)
			}
		}
	})
}

func TestUnreadStreamsAreBounded(t *testing.T) {
	const size, limit = 32 << 10, 8 << 20
	large := payload(strings.Repeat("x", size))
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		var up, down atomic.Int64
		ended := make(chan error, 2)
		ctx, cancel := context.WithCancel(t.Context())
		stream, err := connect(service{bidi: func(s bidiStream) error {
			_, err := s.Recv()
			for err == nil && down.Add(size) <= limit {
				err = s.Send(&pb.StreamingOutputCallResponse{Payload: large})
			}
			ended <- err
			return err
		}}).FullDuplexCall(ctx)
		must(t, err)
		go func() {
			var err error
			for err == nil && up.Add(size) <= limit {
				err = stream.Send(&pb.StreamingOutputCallRequest{Payload: large})
			}
			ended <- err
		}()
		<-time.After(5 * time.Second)
		synctest.Wait()
		if up.Load() > limit || down.Load() > limit {
			t.Errorf("%d bytes were sent up and %d down, and nobody reads them", up.Load(), down.Load())
		}
		cancel()
		for range 2 {
			if <-ended == nil {
				t.Error("Send succeeds after the cancellation")
			}
		}
	})
}

// TestLargeItemsKeepTheirContent sends items whose buffers pass from one goroutine to the next, and are then reused.
func TestLargeItemsKeepTheirContent(t *testing.T) {
	sizes := []int{32 << 10, 32 << 10, 10, 17 << 10, 63 << 10, 5 << 10, 70 << 10, 20 << 10}
	body := func(i int) string { return strings.Repeat(string(rune('A'+i)), sizes[i%len(sizes)]) }
	const items = 48
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{bidi: echo}).FullDuplexCall(t.Context())
		must(t, err)
		go func() {
			for i := range items {
				_ = stream.Send(&pb.StreamingOutputCallRequest{Payload: payload(body(i))}) // Recv has the error
			}
			_ = stream.CloseSend()
		}()
		var received [items]*pb.StreamingOutputCallResponse
		for i := range received {
			synctest.Wait() // so that the queues fill up
			received[i], err = stream.Recv()
			must(t, err)
		}
		for i, response := range received {
			if got := string(response.GetPayload().GetBody()); got != body(i) {
				t.Errorf("item %d has %d bytes and starts with %.8q, want %d and %.8q", i, len(got), got, len(body(i)), body(i))
			}
		}
	})
}

func TestHandlerReusesRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{up: func(s upStream) error {
			var r pb.StreamingInputCallRequest
			var bodies []string
			for s.RecvMsg(&r) == nil {
				bodies = append(bodies, string(r.GetPayload().GetBody()))
			}
			return status.Error(codes.Aborted, strings.Join(append(bodies, string(r.GetPayload().GetBody())), ","))
		}})
		a, b := &pb.StreamingInputCallRequest{Payload: payload("a")}, &pb.StreamingInputCallRequest{Payload: payload("b")}
		for _, format := range []codec.Codec{codec.JSON{}, codec.CBOR{}, mpregproto.Binary{}} {
			items := slices.Values([]any{a, map[string]any{}, a, nil, b})
			_, err := c.Client(mpreg.UseCodec(format)).Call(t.Context(), "grpc.testing.TestService/StreamingInputCall", items)
			if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Message != "a,,a,,b,b" {
				t.Errorf("%s: got %v, want Message %q", format.Name(), err, "a,,a,,b,b")
			}
		}
	})
}

// TestAnyKindOfCall uses calls of another kind than their methods, as generic proxies do.
func TestAnyKindOfCall(t *testing.T) {
	impl := service{bidi: echo, unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
		return &pb.SimpleResponse{Payload: r.GetPayload()}, nil
	}}
	for _, path := range paths {
		synctest.Test(t, func(t *testing.T) {
			conn := path.connect(t, impl)
			request := &pb.SimpleRequest{Payload: payload("a")} // the payloads of both methods have the same numbers
			for _, method := range []string{"/" + unaryName, pb.TestService_FullDuplexCall_FullMethodName} {
				var response pb.SimpleResponse
				if err := conn.Invoke(t.Context(), method, request, &response); response.GetPayload() == nil {
					t.Errorf("%s: a unary call of %s: %v", path.name, method, err)
				}
				for _, desc := range []*grpc.StreamDesc{{ServerStreams: true}, {ClientStreams: true}, {ClientStreams: true, ServerStreams: true}} {
					stream, err := conn.NewStream(t.Context(), desc, method)
					must(t, err)
					must(t, errors.Join(stream.SendMsg(request), stream.CloseSend()))
					if err := stream.RecvMsg(&response); err != nil || response.GetPayload() == nil {
						t.Errorf("%s: %s as %+v: %v", path.name, method, desc, err)
					}
				}
			}
		})
	}
}

func TestMessagesOfAllSizes(t *testing.T) {
	sizes := []int{10, 5000, 5000, 33_000, 33_000, 65_500, 65_600, 600_000, 2 << 20, 10}
	content := func(i int) string { return strings.Repeat(strconv.Itoa(i), sizes[i]) }
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{bidi: echo}).FullDuplexCall(t.Context())
		must(t, err)
		go func() {
			for i := range sizes {
				stream.Send(&pb.StreamingOutputCallRequest{Payload: payload(content(i))})
			}
		}()
		<-time.After(time.Second) // so that messages wait in every queue
		var got []*pb.Payload
		for range sizes {
			response, err := stream.Recv()
			must(t, err)
			got = append(got, response.GetPayload())
		}
		for i, p := range got {
			if string(p.GetBody()) != content(i) {
				t.Errorf("message %d has changed", i)
			}
		}
	})
}
