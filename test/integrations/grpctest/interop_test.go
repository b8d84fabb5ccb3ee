package grpctest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/test/integrations/grpctest/testdata/failure"
)

// An interopCase is a case of grpc-go's interoperability client.
type interopCase func(context.Context, *testing.T, grpc.ClientConnInterface)

// interopCases are those that need no cloud credentials or load balancer, by their names in the specification:
// https://github.com/grpc/grpc/blob/master/doc/interop-test-descriptions.md.
var interopCases = map[string]interopCase{
	"empty_unary":                 withStub(interop.DoEmptyUnaryCall),
	"large_unary":                 withStub(interop.DoLargeUnaryCall),
	"client_streaming":            withStub(interop.DoClientStreaming),
	"server_streaming":            withStub(interop.DoServerStreaming),
	"ping_pong":                   withStub(interop.DoPingPong),
	"empty_stream":                withStub(interop.DoEmptyStream),
	"timeout_on_sleeping_server":  withStub(interop.DoTimeoutOnSleepingServer),
	"cancel_after_begin":          withStub(interop.DoCancelAfterBegin),
	"cancel_after_first_response": withStub(interop.DoCancelAfterFirstResponse),
	"status_code_and_message":     withStub(interop.DoStatusCodeAndMessage),
	"special_status_message":      withStub(interop.DoSpecialStatusMessage),
	"custom_metadata":             withStub(interop.DoCustomMetadata),
	"unimplemented_method": func(ctx context.Context, t *testing.T, conn grpc.ClientConnInterface) {
		interop.DoUnimplementedMethod(ctx, asClientConn(t, conn))
	},
	"unimplemented_service": func(ctx context.Context, _ *testing.T, conn grpc.ClientConnInterface) {
		interop.DoUnimplementedService(ctx, pb.NewUnimplementedServiceClient(conn))
	},
}

func withStub(do func(context.Context, pb.TestServiceClient, ...grpc.CallOption)) interopCase {
	return func(ctx context.Context, _ *testing.T, conn grpc.ClientConnInterface) {
		do(ctx, pb.NewTestServiceClient(conn))
	}
}

// asClientConn returns a *grpc.ClientConn that never connects, and hands its unary calls to conn.
func asClientConn(t *testing.T, conn grpc.ClientConnInterface) *grpc.ClientConn {
	return dial(t, "127.0.0.1:1", plaintext, grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, response any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return conn.Invoke(ctx, method, request, response, opts...)
		}))
}

// A case fails by logging at the fatal level, in its caller's goroutine. gRPC exits when the logger returns,
// so this one panics.
type panicOnFatal struct{ grpclog.LoggerV2 }

type fatalMessage string

func (panicOnFatal) Fatalln(args ...any) { panic(fatalMessage(fmt.Sprint(args...))) }

// run returns the failure of the case.
func (c interopCase) run(t *testing.T, conn grpc.ClientConnInterface) (err error) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case fatalMessage:
			err = errors.New(string(r))
		default:
			panic(r)
		}
	}()
	c(patient(t), t, conn)
	return nil
}

// cancelBeforeClose removes a race from gRPC's client. It notices a cancellation in another goroutine, so a later
// CloseSend can overtake it. Any server then answers OK, and cancel_after_begin fails.
func cancelBeforeClose(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer,
	opts ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := next(ctx, desc, conn, method, opts...)
	return orderedStream{stream, ctx}, err
}

type orderedStream struct {
	grpc.ClientStream
	ctx context.Context
}

func (s orderedStream) CloseSend() error {
	if s.ctx.Err() != nil {
		return nil
	}
	return s.ClientStream.CloseSend()
}

func TestInterop(t *testing.T) {
	for way, connect := range map[string]func(*testing.T, *mpreg.Server) grpc.ClientConnInterface{
		"stubs": func(t *testing.T, relay *mpreg.Server) grpc.ClientConnInterface {
			return mpreggrpc.Conn{Client: nodetest.Connect(t, relay.URL())}
		},
		"gateway": func(t *testing.T, relay *mpreg.Server) grpc.ClientConnInterface {
			return dialGateway(t, serveGateway(t, relay))
		},
	} {
		t.Run(way, func(t *testing.T) { testCases(t, connect(t, newRelay(t))) })
	}
}

func dialGateway(t *testing.T, address string) *grpc.ClientConn {
	return dial(t, address, plaintext, grpc.WithStreamInterceptor(cancelBeforeClose))
}

// testCases runs all cases, once the service can be reached.
func testCases(t *testing.T, conn grpc.ClientConnInterface, except ...string) {
	testkit.Eventually(t, "the service responds", func() bool { return interopCases["empty_unary"].run(t, conn) == nil })
	for name, c := range interopCases {
		if !slices.Contains(except, name) {
			t.Run(name, func(t *testing.T) { testkit.Must(t, c.run(t, conn)) })
		}
	}
	for range 2 { // a gateway changes its format after the first call
		testkit.Must(t, failure.Check(patient(t), conn))
	}
}

// TestInteropReportsFailures runs a case against a cluster without the service.
func TestInteropReportsFailures(t *testing.T) {
	conn := mpreggrpc.Conn{Client: nodetest.Serve(t, mpreg.Config{}).Client()}
	if err := interopCases["empty_unary"].run(t, conn); err == nil || !strings.Contains(err.Error(), "Unimplemented") {
		t.Errorf("got %v, want the code Unimplemented", err)
	}
}
