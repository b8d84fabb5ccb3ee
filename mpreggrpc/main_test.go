package mpreggrpc_test

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) {
	// An example reads its settings from the environment, where the user's could lead to a real cluster.
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "MPREG_") {
			os.Unsetenv(name)
		}
	}
	goleak.VerifyTestMain(m)
}

type (
	downStream = grpc.ServerStreamingServer[pb.StreamingOutputCallResponse]
	upStream   = grpc.ClientStreamingServer[pb.StreamingInputCallRequest, pb.StreamingInputCallResponse]
	bidiStream = grpc.BidiStreamingServer[pb.StreamingOutputCallRequest, pb.StreamingOutputCallResponse]
)

// service has one method of each kind, which a test supplies.
type service struct {
	pb.UnimplementedTestServiceServer
	unary func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error)
	down  func(*pb.StreamingOutputCallRequest, downStream) error
	up    func(upStream) error
	bidi  func(bidiStream) error
}

func (s service) UnaryCall(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return s.unary(ctx, r)
}

func (s service) StreamingOutputCall(r *pb.StreamingOutputCallRequest, stream downStream) error {
	return s.down(r, stream)
}

func (s service) StreamingInputCall(stream upStream) error { return s.up(stream) }
func (s service) FullDuplexCall(stream bidiStream) error   { return s.bidi(stream) }

const unaryName = "grpc.testing.TestService/UnaryCall"

func payload(text string) *pb.Payload { return &pb.Payload{Body: []byte(text)} }

// newCluster returns a cluster in which node 0 only relays, and all others have impl.
func newCluster(t *testing.T, nodes int, impl pb.TestServiceServer, opts ...mpregtest.Option) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, nodes, append(opts, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i > 0 {
			pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s}, impl)
		}
		return nil
	}))...)
}

// dialGRPC serves s in memory, and connects to it.
func dialGRPC(t *testing.T, s *grpc.Server) *grpc.ClientConn {
	listener := bufconn.Listen(64 << 10)
	go s.Serve(listener)
	t.Cleanup(s.Stop)
	conn, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// paths are the ways from a stub to a service. The first is gRPC itself, so that a test checks gRPC's real behavior.
var paths = []struct {
	name    string
	connect func(*testing.T, pb.TestServiceServer) grpc.ClientConnInterface
}{
	{"grpc", func(t *testing.T, impl pb.TestServiceServer) grpc.ClientConnInterface {
		s := grpc.NewServer()
		pb.RegisterTestServiceServer(s, impl)
		return dialGRPC(t, s)
	}},
	{"in-process", func(t *testing.T, impl pb.TestServiceServer) grpc.ClientConnInterface {
		return mpreggrpc.Conn{Client: newCluster(t, 2, impl).Node(1).Server().Client()}
	}},
	{"direct", func(t *testing.T, impl pb.TestServiceServer) grpc.ClientConnInterface {
		return mpreggrpc.Conn{Client: newCluster(t, 2, impl).Node(1).Client()}
	}},
	{"relayed", func(t *testing.T, impl pb.TestServiceServer) grpc.ClientConnInterface {
		return mpreggrpc.Conn{Client: newCluster(t, 2, impl, mpregtest.Latency(20e6)).Node(0).Client()}
	}},
	{"gateway", func(t *testing.T, impl pb.TestServiceServer) grpc.ClientConnInterface {
		return dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(newCluster(t, 2, impl).Node(0).Server())))
	}},
}

// onEachPath runs a test in a bubble for each path. connect returns a stub for a service.
func onEachPath(t *testing.T, test func(t *testing.T, connect func(service) pb.TestServiceClient)) {
	for _, path := range paths {
		t.Run(path.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, func(impl service) pb.TestServiceClient { return pb.NewTestServiceClient(path.connect(t, impl)) })
			})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantCode(t *testing.T, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("got %v, want the code %s", err, want)
	}
}

func wantExecuted(t *testing.T, err error, want mpreg.Executed) {
	t.Helper()
	if e, ok := errors.AsType[*mpreg.Error](err); !ok || e.Executed != want {
		t.Errorf("got %v with %+v, want executed=%s", err, e, want)
	}
}
