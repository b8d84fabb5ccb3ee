package grpctest_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/grpclog"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/test/integrations/grpctest/testdata/failure"
)

func TestMain(m *testing.M) {
	grpclog.SetLoggerV2(panicOnFatal{grpclog.NewLoggerV2(io.Discard, io.Discard, os.Stderr)})
	testkit.Main(m)
}

// newRelay returns a node without functions. Its only peer has the service of the interoperability cases.
func newRelay(t *testing.T) *mpreg.Server {
	t.Helper()
	provider := nodetest.NewServer(t, mpreg.Config{Name: "provider"})
	pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: provider}, failure.NewServer())
	nodetest.Run(t, provider)
	relay := nodetest.Serve(t, mpreg.Config{Name: "relay", Peers: []string{provider.URL()}})
	nodetest.Acquainted(t, provider, relay)
	return relay
}

// serveGateway runs a gateway for node until the test ends, and returns its address.
func serveGateway(t *testing.T, node *mpreg.Server, opts ...grpc.ServerOption) string {
	t.Helper()
	listener, _ := testkit.Listen(t)
	server := grpc.NewServer(append(opts, mpreggrpc.Gateway(node), grpc.WaitForHandlers(true))...)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

var plaintext = insecure.NewCredentials()

// dial returns a gRPC connection that is closed when the test ends.
func dial(t *testing.T, address string, creds credentials.TransportCredentials, opts ...grpc.DialOption) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address, append(opts, grpc.WithTransportCredentials(creds), grpc.WithNoProxy())...)
	testkit.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// patient returns a context that ends a call that hangs.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

// output runs cmd and returns its standard output. An error includes its standard error.
func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%v: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}
