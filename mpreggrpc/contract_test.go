package mpreggrpc_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg/mpreggrpc"
)

// These tests check what grpc-go's documentation promises of ClientStream, ServerStream and CallOption.

func sendMany(n int) func(*pb.StreamingOutputCallRequest, downStream) error {
	return func(_ *pb.StreamingOutputCallRequest, stream downStream) error {
		for range n {
			if err := stream.Send(&pb.StreamingOutputCallResponse{}); err != nil {
				return err
			}
		}
		return nil
	}
}

func TestStreamContextLastsUntilTheEndIsSeen(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		var outcomes []error
		stream, err := connect(service{down: sendMany(50)}).StreamingOutputCall(t.Context(), nil,
			grpc.OnFinish(func(err error) { outcomes = append(outcomes, err) }))
		must(t, err)
		<-time.After(time.Second)
		received := 0
		for stream.Context().Err() == nil {
			if _, err = stream.Recv(); err == nil {
				received++
			}
		}
		if received != 50 || err != io.EOF || !slices.Equal(outcomes, []error{nil}) {
			t.Errorf("got %d messages and %v, and OnFinish got %v", received, err, outcomes)
		}
		if _, err := stream.Recv(); err != io.EOF {
			t.Errorf("after the end: %v", err)
		}
	})
}

func TestCancelFinishesUnreadStream(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		ended, finished := make(chan error, 1), make(chan error, 2)
		stub := connect(service{bidi: func(stream bidiStream) error {
			must(t, stream.SendHeader(nil))
			_, err := stream.Recv()
			ended <- err
			return err
		}})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stream, err := stub.FullDuplexCall(ctx, grpc.OnFinish(func(err error) { finished <- err }))
		must(t, err)
		<-time.After(time.Second)
		cancel()
		wantCode(t, <-finished, codes.Canceled)
		wantCode(t, <-ended, codes.Canceled)
		if err := stream.Send(nil); err != io.EOF {
			t.Errorf("Send returned %v", err)
		}
		_, err = stream.Recv()
		wantCode(t, err, codes.Canceled)
		if err := stream.CloseSend(); err != nil || len(finished) > 0 {
			t.Errorf("CloseSend returned %v, and OnFinish was called %d more times", err, len(finished))
		}
	})
}

func TestSendAfterCloseSendAborts(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{bidi: func(s bidiStream) error {
			<-s.Context().Done()
			return nil
		}}).FullDuplexCall(t.Context())
		must(t, err)
		must(t, errors.Join(stream.CloseSend(), stream.CloseSend()))
		wantCode(t, stream.Send(nil), codes.Internal)
		<-stream.Context().Done()
	})
}

func TestHeaderIsSentOnce(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stream, err := connect(service{down: func(_ *pb.StreamingOutputCallRequest, s downStream) error {
			must(t, errors.Join(s.SetHeader(metadata.Pairs("h", "1")), s.SetHeader(metadata.Pairs("h", "2")), s.Send(nil)))
			if s.SetHeader(metadata.Pairs("h", "3")) == nil || s.SendHeader(metadata.Pairs("h", "4")) == nil {
				t.Error("the header changed after a message")
			}
			s.SetTrailer(metadata.Pairs("t", "1"))
			s.SetTrailer(metadata.Pairs("t", "2"))
			return nil
		}}).StreamingOutputCall(t.Context(), nil)
		must(t, err)
		header, err := stream.Header()
		for err == nil {
			_, err = stream.Recv()
		}
		if got := slices.Concat(header["h"], stream.Trailer()["t"]); err != io.EOF || strings.Join(got, "") != "1212" {
			t.Errorf("got %q and %v", got, err)
		}
	})
}

func TestHandlerReturnReleasesBlockedSend(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		returned := make(chan context.Context, 1)
		stream, err := connect(service{down: func(_ *pb.StreamingOutputCallRequest, s downStream) error {
			go func() {
				for s.Send(&pb.StreamingOutputCallResponse{Payload: payload(strings.Repeat("x", 60_000))}) == nil { //nolint:revive // until it fails
				}
				returned <- s.Context()
			}()
			<-time.After(time.Minute)
			return status.Error(codes.Aborted, "too slow")
		}}).StreamingOutputCall(t.Context(), nil)
		must(t, err)
		<-returned
		for err == nil {
			_, err = stream.Recv()
		}
		wantCode(t, err, codes.Aborted)
	})
}

func TestSizeOptions(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{bidi: echo, unary: func(_ context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return &pb.SimpleResponse{Payload: r.GetPayload()}, nil
		}})
		large := payload(strings.Repeat("x", 100))
		for _, limit := range []func(int) grpc.CallOption{grpc.MaxCallSendMsgSize, grpc.MaxCallRecvMsgSize} {
			_, err := stub.UnaryCall(t.Context(), &pb.SimpleRequest{Payload: large}, limit(100))
			wantCode(t, err, codes.ResourceExhausted)
			_, err = stub.UnaryCall(t.Context(), &pb.SimpleRequest{Payload: large}, limit(1), limit(104))
			must(t, err)
			stream, err := stub.FullDuplexCall(t.Context(), limit(100))
			must(t, err)
			if err = stream.Send(&pb.StreamingOutputCallRequest{Payload: large}); err == nil {
				_, err = stream.Recv()
			}
			wantCode(t, err, codes.ResourceExhausted)
		}
	})
}

// A user sends its name, and the method that gRPC has told it.
type user string

func (user) RequireTransportSecurity() bool { return false }

func (u user) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	info, _ := credentials.RequestInfoFromContext(ctx)
	if u == "" || !strings.HasSuffix(uri[0], "/grpc.testing.TestService") {
		return nil, errors.New("not logged in")
	}
	return map[string]string{"User": string(u) + info.Method}, nil
}

func whoAmI(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return &pb.SimpleResponse{Username: strings.Join(metadata.ValueFromIncomingContext(ctx, "user"), " ")}, nil
}

func TestLastCredentialsWin(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: whoAmI})
		var p peer.Peer
		got, err := stub.UnaryCall(t.Context(), nil, grpc.PerRPCCredentials(user("a")), grpc.PerRPCCredentials(user("b")), grpc.Peer(&p))
		if got.GetUsername() != "b/"+unaryName || p.Addr == nil {
			t.Errorf("got %v, %v from %v", got, err, p)
		}
		if _, err = stub.UnaryCall(t.Context(), nil, grpc.PerRPCCredentials(user(""))); err == nil {
			t.Error("a call was made without its credentials")
		}
	})
}

func TestDefaultCallOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen int
		stub := pb.NewTestServiceClient(mpreggrpc.Conn{
			Client:      newCluster(t, 2, service{unary: whoAmI}).Node(0).Client(),
			CallOptions: []grpc.CallOption{grpc.PerRPCCredentials(user("default"))},
			UnaryInterceptors: []grpc.UnaryClientInterceptor{
				func(ctx context.Context, path string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
					if seen += len(opts); cc.Target() != "mpreg" {
						t.Errorf("the target is %q", cc.Target())
					}
					return next(ctx, path, in, out, cc, opts...)
				},
			},
		})
		usual, _ := stub.UnaryCall(t.Context(), nil)
		own, _ := stub.UnaryCall(t.Context(), nil, grpc.PerRPCCredentials(user("own")))
		if usual.GetUsername() != "default/"+unaryName || own.GetUsername() != "own/"+unaryName || seen != 5 { // the stub adds one to each call
			t.Errorf("got %v and %v, and the interceptor saw %d options", usual, own, seen)
		}
	})
}

func TestHandlerHasNoValuesOfItsCaller(t *testing.T) {
	type key struct{}
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		check := func(ctx context.Context) {
			if _, outgoing := metadata.FromOutgoingContext(ctx); outgoing || ctx.Value(key{}) != nil {
				t.Error("the handler sees its caller's context")
			}
		}
		stub := connect(service{
			unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
				check(ctx)
				return new(pb.SimpleResponse), nil
			},
			up: func(s upStream) error {
				check(s.Context())
				return s.SendAndClose(nil)
			},
		})
		ctx := metadata.AppendToOutgoingContext(context.WithValue(t.Context(), key{}, "transaction"), "a", "b")
		_, err := stub.UnaryCall(ctx, nil)
		must(t, err)
		stream, err := stub.StreamingInputCall(ctx)
		must(t, err)
		_, err = stream.CloseAndRecv()
		must(t, err)
	})
}

// A gateway changes its format after the first call.
func TestRepeatedCallsKeepResponseMetadata(t *testing.T) {
	failure, _ := status.New(codes.NotFound, "gone").WithDetails(payload("detail"))
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		stub := connect(service{unary: func(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			must(t, errors.Join(grpc.SetHeader(ctx, metadata.Pairs("h", "é;")), grpc.SetTrailer(ctx, metadata.Pairs("t-bin", "\xff"))))
			if r.GetFillUsername() {
				return nil, failure.Err()
			}
			return &pb.SimpleResponse{Username: "ok"}, nil
		}})
		for _, fails := range []bool{false, false, true, true, false} {
			var header, trailer metadata.MD
			got, err := stub.UnaryCall(t.Context(), &pb.SimpleRequest{FillUsername: fails}, grpc.Header(&header), grpc.Trailer(&trailer))
			if fails && !errors.Is(status.Convert(err).Err(), failure.Err()) || !fails && got.GetUsername() != "ok" {
				t.Errorf("got %v, %v", got, err)
			}
			if got := slices.Concat(header["h"], trailer["t-bin"]); !slices.Equal(got, []string{"é;", "\xff"}) {
				t.Errorf("got the metadata %q", got)
			}
		}
	})
}
