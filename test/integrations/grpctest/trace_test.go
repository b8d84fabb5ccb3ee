package grpctest_test

import (
	"context"
	"fmt"
	"testing"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/stats"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregotel"
)

// traced responds with the trace and the baggage that its handlers see.
type traced struct {
	pb.UnimplementedTestServiceServer
}

func traceOf(ctx context.Context) string {
	return fmt.Sprint(trace.SpanContextFromContext(ctx).TraceID(), baggage.FromContext(ctx))
}

func (traced) UnaryCall(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return &pb.SimpleResponse{Username: traceOf(ctx)}, nil
}

func (traced) StreamingOutputCall(_ *pb.StreamingOutputCallRequest, s grpc.ServerStreamingServer[pb.StreamingOutputCallResponse]) error {
	return s.Send(&pb.StreamingOutputCallResponse{Payload: &pb.Payload{Body: []byte(traceOf(s.Context()))}})
}

// TestTraceSurvivesMove follows the steps of the guide, with and without a tracer on the nodes.
func TestTraceSurvivesMove(t *testing.T) {
	provider := sdktrace.NewTracerProvider()
	options := []otelgrpc.Option{
		otelgrpc.WithTracerProvider(provider),
		otelgrpc.WithPropagators(propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})),
	}
	clientHandler, serverHandler := otelgrpc.NewClientHandler(options...), otelgrpc.NewServerHandler(options...)
	bag, err := baggage.Parse("tenant=a")
	testkit.Must(t, err)

	for _, tracer := range []mpreg.Tracer{nil, mpregotel.Tracer(provider)} {
		service := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithTracer(tracer))
		pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: service, StatsHandlers: []stats.Handler{serverHandler}}, traced{})
		nodetest.Run(t, service)
		relay := nodetest.Serve(t, mpreg.Config{Peers: []string{service.URL()}}, mpreg.WithTracer(tracer))
		nodetest.Acquainted(t, service, relay)
		stubs := func(c *mpreg.Client) mpreggrpc.Conn {
			return mpreggrpc.Conn{Client: c, StatsHandlers: []stats.Handler{clientHandler}}
		}
		for way, conn := range map[string]grpc.ClientConnInterface{
			"same node":      stubs(service.Client()),
			"own node":       stubs(relay.Client()),
			"client":         stubs(nodetest.Connect(t, relay.URL())),
			"gateway":        dial(t, serveGateway(t, relay), plaintext, grpc.WithStatsHandler(clientHandler)),
			"traced gateway": dial(t, serveGateway(t, relay, grpc.StatsHandler(serverHandler)), plaintext, grpc.WithStatsHandler(clientHandler)),
		} {
			ctx, span := provider.Tracer("test").Start(baggage.ContextWithBaggage(patient(t), bag), way)
			unary, err := pb.NewTestServiceClient(conn).UnaryCall(ctx, nil)
			testkit.Must(t, err)
			stream, err := pb.NewTestServiceClient(conn).StreamingOutputCall(ctx, nil)
			testkit.Must(t, err)
			item, err := stream.Recv()
			if want := traceOf(ctx); unary.GetUsername() != want || string(item.GetPayload().GetBody()) != want {
				t.Errorf("%s, tracer %t: got %v and %v, %v; want %s", way, tracer != nil, unary, item, err, want)
			}
			span.End()
		}
	}
}
