package grpctest_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// This file is the gRPC part of the matrix in test/nodecalltest.

const serviceAccess = `
audit = ["grpc.*"]
caller = [
	{ name = "ops", certificate = "CN=ops", call = ["*"] },
	{ name = "admin", certificate = "CN=admin", node = true },
	{ name = "billing", certificate = "CN=billing", node = true },
	{ name = "storefront", certificate = "CN=storefront", node = true, call = ["*"] },
	{ name = "reports", certificate = "CN=reports", node = true, call = ["*"], node_call = [] },
]`

// senderService responds with the sender of each call.
type senderService struct {
	pb.UnimplementedTestServiceServer
	calls atomic.Int64
}

func (s *senderService) UnaryCall(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	s.calls.Add(1)
	return &pb.SimpleResponse{Username: mpreg.InfoFromContext(ctx).Sender}, nil
}

func (s *senderService) FullDuplexCall(stream pb.TestService_FullDuplexCallServer) error {
	s.calls.Add(1)
	return stream.Send(&pb.StreamingOutputCallResponse{Payload: &pb.Payload{Body: []byte(mpreg.InfoFromContext(stream.Context()).Sender)}})
}

// senderMethods call the methods of a senderService.
var senderMethods = map[string]func(context.Context, pb.TestServiceClient) (sender string, err error){
	"unary": func(ctx context.Context, stub pb.TestServiceClient) (string, error) {
		response, err := stub.UnaryCall(ctx, &pb.SimpleRequest{})
		return response.GetUsername(), err
	},
	"streaming": func(ctx context.Context, stub pb.TestServiceClient) (string, error) {
		stream, err := stub.FullDuplexCall(ctx)
		if err != nil {
			return "", err
		}
		response, err := stream.Recv()
		return string(response.GetPayload().GetBody()), err
	},
}

// A securedCluster has a node with a certificate for each service of serviceAccess.
type securedCluster struct {
	t       *testing.T
	ca      *testkit.CA
	nodes   map[string]*mpreg.Server
	service senderService   // billing's
	audit   testkit.Journal // billing's
}

// newSecuredCluster starts a cluster in which the named nodes cannot be dialed.
func newSecuredCluster(t *testing.T, unreachable []string) *securedCluster {
	t.Helper()
	c := &securedCluster{t: t, ca: testkit.NewCA(t), nodes: make(map[string]*mpreg.Server)}
	c.audit.All = true
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, []byte(serviceAccess), 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)
	var all []*mpreg.Server
	for _, service := range []string{"admin", "billing", "storefront", "reports"} {
		cfg := mpreg.Config{Name: service, TLSCA: c.ca.File, TLSClientCA: c.ca.File, Unreachable: slices.Contains(unreachable, service)}
		cfg.TLSCert, cfg.TLSKey = c.ca.Issue(service)
		if len(all) > 0 {
			cfg.Peers = []string{all[0].URL()}
		}
		audit := testkit.Quiet
		if service == "billing" {
			audit = c.audit.Logger()
		}
		node := nodetest.NewServer(t, cfg, file.Options(audit)...)
		if service == "billing" {
			pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: node}, &c.service)
		}
		nodetest.Run(t, node)
		c.nodes[service] = node
		all = append(all, node)
	}
	nodetest.Acquainted(t, all...)
	return c
}

// tlsOf returns a configuration for either end of a connection, with a certificate of holder.
func (c *securedCluster) tlsOf(holder string) *tls.Config {
	cert, err := tls.LoadX509KeyPair(c.ca.Issue(holder))
	testkit.Must(c.t, err)
	config := c.ca.Trusted()
	config.Certificates = []tls.Certificate{cert}
	config.ClientCAs = config.RootCAs
	config.ClientAuth = tls.RequireAndVerifyClientCert
	return config
}

// gateway connects holder to a gateway on the node of a service.
func (c *securedCluster) gateway(service, holder string) grpc.ClientConnInterface {
	address := serveGateway(c.t, c.nodes[service], grpc.Creds(credentials.NewTLS(c.tlsOf("gateway"))))
	return dial(c.t, address, credentials.NewTLS(c.tlsOf(holder)))
}

// entries returns the connections whose calls count as those of a service.
func (c *securedCluster) entries(service string) map[string]grpc.ClientConnInterface {
	node := c.nodes[service]
	return map[string]grpc.ClientConnInterface{
		"stub on the node":             mpreggrpc.Conn{Client: node.Client()},
		"stub on a client of the node": mpreggrpc.Conn{Client: nodetest.Connect(c.t, node.URL(), mpreg.WithTLS(c.tlsOf("ops")))},
		"gateway on the node":          c.gateway(service, "ops"),
		"at the gateway of admin":      c.gateway("admin", service),
		"at the gateway of billing":    c.gateway("billing", service),
	}
}

func TestNodeCallMatrix(t *testing.T) {
	for name, network := range map[string]struct {
		unreachable []string
		path        string // of a call by storefront's own client
	}{
		"callers dial":  {[]string{"storefront", "reports"}, "storefront"},
		"billing dials": {[]string{"billing"}, "storefront"},
		"admin relays":  {[]string{"storefront", "reports", "billing"}, "storefront > admin"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSecuredCluster(t, network.unreachable)
			own := pb.NewTestServiceClient(mpreggrpc.Conn{Client: c.nodes["storefront"].Client()})
			testkit.Eventually(t, "a call takes the path "+network.path, func() bool {
				own.UnaryCall(patient(t), &pb.SimpleRequest{})
				return slices.ContainsFunc(c.audit.Take(), func(line string) bool { return strings.HasSuffix(line, "nodes="+network.path) })
			})
			c.wantCalls("storefront", codes.OK, 1)
			c.wantCalls("reports", codes.PermissionDenied, 0)
		})
	}
}

// wantCalls calls each method through each entry of a service, and checks the outcome and how often the method has run.
func (c *securedCluster) wantCalls(service string, code codes.Code, runs int64) {
	c.t.Helper()
	for entry, conn := range c.entries(service) {
		for method, call := range senderMethods {
			what := fmt.Sprintf("%s, %s, %s", service, entry, method)
			before := c.service.calls.Load()
			sender, err := call(patient(c.t), pb.NewTestServiceClient(conn))
			wantCode(c.t, what, err, code)
			if err == nil && sender != service {
				c.t.Errorf("%s: got the sender %q, want %q", what, sender, service)
			}
			if got := c.service.calls.Load() - before; got != runs {
				c.t.Errorf("%s: the method has run %d times, want %d", what, got, runs)
			}
		}
	}
}
