package mpreggrpc_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestMessagesKeepUnknownFields(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return &pb.SimpleResponse{Payload: r.GetPayload()}, nil
		}})
		want := &pb.Payload{Type: 77, Body: []byte("\xff")}
		want.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 900, protowire.VarintType), 42))
		got, err := stub.UnaryCall(t.Context(), &pb.SimpleRequest{Payload: want})
		if err != nil || !proto.Equal(got.GetPayload(), want) {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	})
}

func TestNilIsAnEmptyMessage(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			if r == nil {
				t.Error("the request is nil")
			}
			return nil, nil
		}})
		if got, err := stub.UnaryCall(t.Context(), nil); err != nil || got == nil || proto.Size(got) != 0 {
			t.Errorf("got %v, %v; want an empty message", got, err)
		}
	})
}

func TestStatus(t *testing.T) {
	statusOf := func(code int32) *status.Status {
		s, _ := status.New(codes.Code(code), "\tno \"%s\"\n☺").WithDetails(&errdetails.ErrorInfo{Reason: "why"})
		return s
	}
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return nil, statusOf(r.GetResponseSize()).Err()
		}})
		for code := int32(1); code <= 17; code++ {
			_, err := stub.UnaryCall(t.Context(), &pb.SimpleRequest{ResponseSize: code})
			want := statusOf(code)
			if !proto.Equal(status.Convert(err).Proto(), want.Proto()) || !errors.Is(err, want.Err()) || err.Error() != want.Err().Error() {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestOtherErrors(t *testing.T) {
	cases := []struct {
		err     error
		code    codes.Code
		message string
	}{
		{errors.New("plain"), codes.Unknown, "plain"},
		{status.Error(codes.Aborted, ""), codes.Aborted, ""},
		{status.Error(codes.Aborted, "bad \xff"), codes.Aborted, "bad \uFFFD"},
		{fmt.Errorf("outer: %w", status.Error(codes.NotFound, "x")), codes.NotFound, "outer: rpc error: code = NotFound desc = x"},
		{context.DeadlineExceeded, codes.DeadlineExceeded, "context deadline exceeded"},
		{fmt.Errorf("query: %w", context.Canceled), codes.Canceled, "query: context canceled"},
	}
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return nil, cases[r.GetResponseSize()].err
		}})
		for i, c := range cases {
			_, err := stub.UnaryCall(t.Context(), &pb.SimpleRequest{ResponseSize: int32(i)})
			if s := status.Convert(err); s.Code() != c.code || s.Message() != c.message {
				t.Errorf("%v: got %v, want %s and %q", c.err, err, c.code, c.message)
			}
		}
	})
}

func TestMetadata(t *testing.T) {
	sent := metadata.MD{"a": {"1", "2,3", ""}, "b-bin": {"\x00\xff&=%"}, "long": {strings.Repeat("x y", 10_000)}}
	wantSent := func(t *testing.T, what string, got metadata.MD) {
		for key, want := range sent {
			if !slices.Equal(got[key], want) {
				t.Errorf("the %s has %s=%.40q, want %.40q", what, key, got[key], want)
			}
		}
	}
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			md, _ := metadata.FromIncomingContext(ctx)
			wantSent(t, "request", md)
			if err := errors.Join(grpc.SendHeader(ctx, sent), grpc.SetTrailer(ctx, sent)); err != nil {
				t.Error(err)
			}
			if grpc.SetHeader(ctx, sent) == nil {
				t.Error("SetHeader succeeds after SendHeader")
			}
			return &pb.SimpleResponse{Username: "ann"}, status.Error(codes.Code(r.GetResponseSize()), "")
		}})
		ctx := metadata.NewOutgoingContext(t.Context(), sent)
		for _, code := range []codes.Code{codes.OK, codes.NotFound} {
			var header, trailer metadata.MD
			_, err := stub.UnaryCall(ctx, &pb.SimpleRequest{ResponseSize: int32(code)}, grpc.Header(&header), grpc.Trailer(&trailer))
			wantCode(t, err, code)
			wantSent(t, "header", header)
			wantSent(t, "trailer", trailer)
		}
		if got, err := stub.UnaryCall(ctx, nil); got.GetUsername() != "ann" {
			t.Errorf("without asking for metadata: got %v, %v", got, err)
		}
	})
}

func TestHandlerContext(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		contexts := make(chan context.Context, 1)
		stub := connect(service{unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			contexts <- ctx
			return nil, nil
		}})
		var finished []error
		var server peer.Peer
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "secret", "origin", "https://app.example")
		_, err := stub.UnaryCall(ctx, nil, grpc.Peer(&server), grpc.OnFinish(func(err error) { finished = append(finished, err) }))
		must(t, err)
		if len(finished) != 1 || finished[0] != nil || server.Addr == nil {
			t.Errorf("OnFinish got %v, and the peer is %v", finished, server.Addr)
		}
		ctx = <-contexts
		<-ctx.Done()
		if name, _ := grpc.Method(ctx); name != "/"+unaryName {
			t.Errorf("the method is %q", name)
		}
		if p, ok := peer.FromContext(ctx); !ok || p.Addr.String() == "" {
			t.Errorf("the peer is %v", p)
		}
		if md, _ := metadata.FromOutgoingContext(ctx); len(md) > 0 {
			t.Errorf("the handler's own calls would send %v", md)
		}
	})
}

func TestDeadlineAndCancellation(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		started, ended := make(chan bool, 1), make(chan struct{})
		stub := connect(service{unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			_, hasDeadline := ctx.Deadline()
			started <- hasDeadline
			<-ctx.Done()
			ended <- struct{}{} // the caller must not wait for this
			return nil, status.FromContextError(ctx.Err()).Err()
		}})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		_, err := stub.UnaryCall(ctx, nil)
		wantCode(t, err, codes.DeadlineExceeded)
		if !<-started {
			t.Error("the handler has no deadline")
		}
		<-ended

		ctx, cancel = context.WithCancel(t.Context())
		go func() {
			<-started
			cancel()
		}()
		_, err = stub.UnaryCall(ctx, nil)
		wantCode(t, err, codes.Canceled)
		<-ended
	})
}

func TestUnencodableMessages(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return &pb.SimpleResponse{Username: "\xff"}, nil
		}})
		_, err := stub.UnaryCall(t.Context(), nil)
		wantCode(t, err, codes.Internal)
		_, err = stub.UnaryCall(t.Context(), &pb.SimpleRequest{ResponseStatus: &pb.EchoStatus{Message: "\xff"}})
		wantCode(t, err, codes.Internal)
	})
}
