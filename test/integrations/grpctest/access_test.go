package grpctest_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpreggrpc"
)

// In accessFile, HASH(x) stands for the hash of the token x.
const accessFile = `
audit = ["grpc.testing.TestService/UnaryCall"]

[[caller]]
name = "nodes"
token = "HASH(nodes)"
node = true

[[caller]]
name = "admin"
token = "HASH(admin)"
call = ["*"]

[[caller]]
name = "unary"
token = "HASH(unary)"
call = ["grpc.testing.TestService/UnaryCall"]

[[caller]]
name = "europe"
token = "HASH(europe)"
call = ["grpc.testing.TestService/*"]
at = ["eu"]

[[caller]]
name = "slow"
token = "HASH(slow)"
call = ["grpc.testing.TestService/*"]
rate = 0.0001
burst = 2

[[caller]]
name = "idle"
token = "HASH(idle)"

[[caller]]
name = "billing"
certificate = "CN=billing"
call = ["grpc.testing.TestService/UnaryCall"]
`

// witness tells who called it, and at which loc.
type witness struct {
	pb.UnimplementedTestServiceServer
	loc string
}

func (w witness) UnaryCall(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return &pb.SimpleResponse{Username: mpreg.InfoFromContext(ctx).Identity.Name, ServerId: w.loc}, nil
}

// newGuardedRelay returns a node without functions that enforces accessFile, and its audit log.
// Its peer has a witness at eu and at us, and the health service.
func newGuardedRelay(t *testing.T, opts ...mpreg.ServerOption) (*mpreg.Server, *testkit.Journal) {
	t.Helper()
	placeholder := regexp.MustCompile(`HASH\((\w+)\)`)
	text := placeholder.ReplaceAllStringFunc(accessFile, func(s string) string {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(placeholder.FindStringSubmatch(s)[1])))
	})
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)

	provider := nodetest.NewServer(t, mpreg.Config{Name: "provider"}, mpreg.WithToken("nodes"),
		mpreg.WithAuthenticator(mpreg.TokenHolder(mpreg.Identity{Name: "nodes", Node: true}, "nodes")))
	for _, loc := range []string{"eu", "us"} {
		pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: provider, Locs: []string{loc}}, witness{loc: loc})
	}
	healthpb.RegisterHealthServer(mpreggrpc.Registrar{Server: provider}, health.NewServer())
	nodetest.Run(t, provider)

	audit := &testkit.Journal{All: true}
	relay := nodetest.Serve(t, mpreg.Config{Name: "relay", Peers: []string{provider.URL()}},
		append(slices.Concat(file.Options(audit.Logger()), opts), mpreg.WithToken("nodes"))...)
	nodetest.Acquainted(t, provider, relay)
	return relay, audit
}

// as returns the context of a caller with a token, or with none if that is empty.
func as(t *testing.T, token string) context.Context {
	if token == "" {
		return patient(t)
	}
	return metadata.AppendToOutgoingContext(patient(t), "authorization", "Bearer "+token)
}

func wantCode(t *testing.T, what string, err error, want codes.Code) {
	t.Helper()
	if status.Code(err) != want {
		t.Errorf("%s: got %v, want the code %s", what, err, want)
	}
}

func TestAccessRules(t *testing.T) {
	relay, _ := newGuardedRelay(t)
	stub := pb.NewTestServiceClient(dial(t, serveGateway(t, relay), plaintext))
	for _, c := range []struct {
		token, loc string
		want       codes.Code
	}{
		{"unary", "eu", codes.OK},
		{"unary", "us", codes.OK},
		{"europe", "eu", codes.OK},
		{"europe", "us", codes.PermissionDenied},
		{"idle", "eu", codes.PermissionDenied},
		{"wrong", "eu", codes.Unauthenticated},
		{"", "eu", codes.Unauthenticated},
	} {
		got, err := stub.UnaryCall(metadata.AppendToOutgoingContext(as(t, c.token), "mpreg-at", c.loc), nil)
		wantCode(t, fmt.Sprintf("%q at %s", c.token, c.loc), err, c.want)
		if err == nil && (got.GetUsername() != c.token || got.GetServerId() != c.loc) {
			t.Errorf("%q at %s: the handler reports %v", c.token, c.loc, got)
		}
	}
}

// TestAccessToEachKindOfMethod relies on the witness, whose other methods answer Unimplemented if they are reached.
func TestAccessToEachKindOfMethod(t *testing.T) {
	relay, _ := newGuardedRelay(t)
	conn := dial(t, serveGateway(t, relay), plaintext)
	for _, method := range []string{"EmptyCall", "StreamingInputCall", "StreamingOutputCall", "FullDuplexCall"} {
		for token, want := range map[string]codes.Code{"admin": codes.Unimplemented, "unary": codes.PermissionDenied, "": codes.Unauthenticated} {
			err := conn.Invoke(as(t, token), "/grpc.testing.TestService/"+method, &pb.Empty{}, &pb.Empty{})
			wantCode(t, fmt.Sprintf("%q calls %s", token, method), err, want)
		}
	}
}

// TestAccessHidesWhatExists checks that a denied caller cannot tell a missing method from a forbidden one.
func TestAccessHidesWhatExists(t *testing.T) {
	relay, _ := newGuardedRelay(t)
	testkit.Must(t, relay.Register("secret.Service/Present", func(e *pb.Empty) *pb.Empty { return e }))
	conn := dial(t, serveGateway(t, relay), plaintext)
	for _, path := range []string{"/secret.Service/Present", "/secret.Service/Missing", "/grpc.testing.UnimplementedService/UnimplementedCall"} {
		wantCode(t, path, conn.Invoke(as(t, "unary"), path, &pb.Empty{}, &pb.Empty{}), codes.PermissionDenied)
	}
}

func TestAccessRateLimit(t *testing.T) {
	relay, _ := newGuardedRelay(t)
	address := serveGateway(t, relay)
	for i, want := range []codes.Code{codes.OK, codes.OK, codes.ResourceExhausted} {
		_, err := pb.NewTestServiceClient(dial(t, address, plaintext)).UnaryCall(as(t, "slow"), nil)
		wantCode(t, fmt.Sprint("connection ", i), err, want)
	}
	_, err := pb.NewTestServiceClient(dial(t, address, plaintext)).UnaryCall(as(t, "unary"), nil)
	wantCode(t, "another caller", err, codes.OK)
}

func TestAccessAuditLog(t *testing.T) {
	relay, audit := newGuardedRelay(t)
	stub := pb.NewTestServiceClient(dial(t, serveGateway(t, relay), plaintext))
	stub.UnaryCall(as(t, "unary"), nil)
	stub.EmptyCall(as(t, "unary"), nil)
	audit.Await(t, "call allowed")
	audit.Await(t, "call refused")

	variable := regexp.MustCompile(`:\d+| request=.*`) // the caller's port, and all after the function
	var got []string
	for _, line := range audit.Take() {
		got = append(got, variable.ReplaceAllString(line, ""))
	}
	want := []string{
		"INFO audit: call allowed caller=unary peer=127.0.0.1 function=grpc.testing.TestService/UnaryCall",
		"INFO audit: call refused caller=unary peer=127.0.0.1 function=grpc.testing.TestService/EmptyCall",
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAccessFiltersReflection(t *testing.T) {
	relay, _ := newGuardedRelay(t)
	conn := dial(t, serveGateway(t, relay), plaintext)
	for token, want := range map[string][]string{
		"admin": {"grpc.health.v1.Health", "grpc.testing.TestService"},
		"unary": {"grpc.testing.TestService"},
		"idle":  nil,
	} {
		if got, err := listServices(as(t, token), conn); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s sees %q, %v; want %q", token, got, err, want)
		}
	}
	for _, token := range []string{"", "wrong"} {
		_, err := listServices(as(t, token), conn)
		wantCode(t, fmt.Sprintf("%q", token), err, codes.Unauthenticated)
	}
}

func listServices(ctx context.Context, conn *grpc.ClientConn) (names []string, err error) {
	stream, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
	if err != nil {
		return nil, err
	}
	// If sending fails, Recv returns the reason.
	stream.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}})
	response, err := stream.Recv()
	for _, service := range response.GetListServicesResponse().GetService() {
		names = append(names, service.GetName())
	}
	return names, err
}

func TestAccessByCertificate(t *testing.T) {
	ca := testkit.NewCA(t)
	issue := func(ca *testkit.CA, name string) []tls.Certificate {
		cert, err := tls.LoadX509KeyPair(ca.Issue(name))
		testkit.Must(t, err)
		return []tls.Certificate{cert}
	}
	relay, _ := newGuardedRelay(t, mpreg.WithClientCAs(ca.Trusted().RootCAs),
		mpreg.WithTLS(&tls.Config{Certificates: issue(ca, "relay"), ClientAuth: tls.RequestClientCert}))
	for name, c := range map[string]struct {
		clientAuth   tls.ClientAuthType
		certificates []tls.Certificate
		want         codes.Code
	}{
		"listed":     {tls.VerifyClientCertIfGiven, issue(ca, "billing"), codes.OK},
		"not listed": {tls.VerifyClientCertIfGiven, issue(ca, "other"), codes.Unauthenticated},
		"none":       {tls.VerifyClientCertIfGiven, nil, codes.Unauthenticated},
		"unverified": {tls.RequireAnyClientCert, issue(testkit.NewCA(t), "billing"), codes.Unauthenticated},
	} {
		server := &tls.Config{Certificates: issue(ca, "gateway"), ClientCAs: ca.Trusted().RootCAs, ClientAuth: c.clientAuth}
		address := serveGateway(t, relay, grpc.Creds(credentials.NewTLS(server)))
		client := ca.Trusted()
		client.Certificates = c.certificates
		stub := pb.NewTestServiceClient(dial(t, address, credentials.NewTLS(client)))

		got, err := stub.UnaryCall(patient(t), nil)
		wantCode(t, name, err, c.want)
		if err != nil {
			continue
		}
		if got.GetUsername() != "billing" {
			t.Errorf("%s: the handler's caller is %q", name, got.GetUsername())
		}
		_, err = stub.EmptyCall(patient(t), nil)
		wantCode(t, name+" calls another method", err, codes.PermissionDenied)
	}
}
