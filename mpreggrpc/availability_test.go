package mpreggrpc_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

// connsOf returns a stub's connection and a gateway's, through one node.
func connsOf(t *testing.T, node *mpregtest.Node) []grpc.ClientConnInterface {
	return []grpc.ClientConnInterface{mpreggrpc.Conn{Client: node.Client()}, dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(node.Server())))}
}

func TestStreamCannotOpenWhileServiceIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{down: sendMany(1), bidi: echo})
		stub := stubOf(c.Node(0).Client())
		c.Node(1).Kill()
		c.WaitConverged()
		_, err := stub.FullDuplexCall(t.Context())
		wantCode(t, err, codes.Unavailable)
		_, err = stub.StreamingOutputCall(t.Context(), nil)
		wantCode(t, err, codes.Unavailable)

		time.AfterFunc(time.Minute, c.Node(1).Restart)
		stream, err := stub.StreamingOutputCall(t.Context(), nil, grpc.WaitForReady(true))
		must(t, err)
		_, err = stream.Recv()
		must(t, err)
	})
}

func TestOutageIsUnavailableOnNodeThatJoinsDuringIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 2 {
				pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s}, service{})
			}
			return nil
		}))
		c.Node(2).Kill()
		c.WaitConverged()
		must(t, c.Node(1).Stop())
		c.Node(1).Restart()
		c.WaitConverged()
		for _, conn := range connsOf(t, c.Node(1)) {
			_, err := pb.NewTestServiceClient(conn).UnaryCall(t.Context(), nil)
			wantCode(t, err, codes.Unavailable)
		}
	})
}

func TestLiveServiceLacksMethod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{})
		c.Node(1).Server().Unregister(unaryName)
		c.WaitConverged()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, conn := range connsOf(t, c.Node(0)) {
			for _, path := range []string{"/" + unaryName, "/grpc.testing.TestService/Newer"} {
				for _, waits := range []bool{false, true} {
					wantCode(t, conn.Invoke(ctx, path, new(pb.Empty), new(pb.Empty), grpc.WaitForReady(waits)), codes.Unimplemented)
				}
			}
		}
	})
}

func TestHealthServicesDoNotRespondForEachOther(t *testing.T) {
	const up, down = healthpb.HealthCheckResponse_SERVING, healthpb.HealthCheckResponse_NOT_SERVING
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			r, h := mpreggrpc.Registrar{Server: s}, health.NewServer()
			switch i {
			case 1:
				pb.RegisterTestServiceServer(r, service{})
				h.SetServingStatus("grpc.testing.TestService", up)
				h.SetServingStatus("readiness", up)
			case 2:
				pb.RegisterReconnectServiceServer(r, pb.UnimplementedReconnectServiceServer{})
				h.SetServingStatus("grpc.testing.ReconnectService", down)
				h.SetServingStatus("", down)
			default:
				return nil
			}
			healthpb.RegisterHealthServer(r, h)
			return nil
		}))
		ctx := t.Context()
		for _, conn := range connsOf(t, c.Node(0)) {
			stub := healthpb.NewHealthClient(conn)
			for range 10 {
				for name, want := range map[string]any{"grpc.testing.TestService": up, "readiness": up, "grpc.testing.ReconnectService": down} {
					got, err := stub.Check(ctx, &healthpb.HealthCheckRequest{Service: name})
					must(t, err)
					watch, err := stub.Watch(ctx, &healthpb.HealthCheckRequest{Service: name})
					must(t, err)
					watched, err := watch.Recv()
					if got.GetStatus() != want || watched.GetStatus() != want {
						t.Fatalf("%s: got %v, and watched %v, %v", name, got, watched, err)
					}
				}
			}
			_, err := stub.Check(ctx, &healthpb.HealthCheckRequest{Service: "unknown"})
			wantCode(t, err, codes.NotFound)
			_, err = stub.Check(ctx, nil)
			wantCode(t, err, codes.FailedPrecondition)
		}
		stub := healthpb.NewHealthClient(mpreggrpc.Conn{Client: c.Node(0).Client()})
		if got, err := stub.Check(ctx, nil, mpreggrpc.With(mpreg.OnNode(c.Node(2).Server().Name()))); got.GetStatus() != down {
			t.Errorf("a named node: got %v, %v", got, err)
		}
		for range 20 { // on both nodes
			_, _ = stub.Check(ctx, nil)
		}
		c.Node(2).Kill()
		c.WaitConverged()
		_, err := stub.Check(ctx, &healthpb.HealthCheckRequest{Service: "grpc.testing.ReconnectService"})
		wantCode(t, err, codes.Unavailable)
		_, err = stub.Check(ctx, nil)
		wantCode(t, err, codes.FailedPrecondition)
	})
}
