package mpreggrpc_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

const annsToken = "anns-token"

var withTokens = mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
	return []mpreg.ServerOption{mpreg.WithToken("n"), mpreg.WithAuthenticator(mpreg.AnyOf(
		mpreg.TokenHolder(mpreg.Identity{Name: "node", Node: true}, "n"),
		mpreg.TokenHolder(mpreg.Identity{Name: "ann"}, annsToken)))}
})

// A sighting is what a provider can learn about its call.
type sighting struct {
	metadata metadata.MD
	info     mpreg.Info
}

func sightingOf(ctx context.Context) sighting {
	md, _ := metadata.FromIncomingContext(ctx)
	return sighting{md, mpreg.InfoFromContext(ctx)}
}

// witness returns a service whose unary and bidirectional methods send a sighting.
func witness(seen chan<- sighting) service {
	return service{
		unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			seen <- sightingOf(ctx)
			return &pb.SimpleResponse{}, nil
		},
		bidi: func(stream bidiStream) error {
			seen <- sightingOf(stream.Context())
			return nil
		},
	}
}

func callUnary(ctx context.Context, stub pb.TestServiceClient) error {
	_, err := stub.UnaryCall(ctx, &pb.SimpleRequest{})
	return err
}

func callStream(ctx context.Context, stub pb.TestServiceClient) error {
	stream, err := stub.FullDuplexCall(ctx)
	if err == nil {
		_, err = stream.Recv()
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// callPlain calls a method that a plain function provides.
func callPlain(ctx context.Context, stub pb.TestServiceClient) error {
	_, err := stub.CacheableUnaryCall(ctx, &pb.SimpleRequest{})
	return err
}

const plainName = "grpc.testing.TestService/CacheableUnaryCall"

// registerWithPlain registers impl, with the plain function f in place of one method.
func registerWithPlain(t *testing.T, s *mpreg.Server, impl service, f func(context.Context) error) {
	pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s}, impl)
	must(t, s.UnregisterAndWait(t.Context(), plainName))
	s.MustRegister(plainName, func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
		return &pb.SimpleResponse{}, f(ctx)
	})
}

// TestGatewayRemovesVerifiedToken has a provider on the gateway's node, which shares its context, and one on another.
// A worker gets the same headers as a plain function.
func TestGatewayRemovesVerifiedToken(t *testing.T) {
	const bearer = "Bearer " + annsToken
	for provider := range 2 {
		synctest.Test(t, func(t *testing.T) {
			seen := make(chan sighting, 1)
			c := mpregtest.NewCluster(t, 2, withTokens)
			registerWithPlain(t, c.Node(provider).Server(), witness(seen), func(ctx context.Context) error {
				seen <- sightingOf(ctx)
				return nil
			})
			c.WaitConverged()
			stub := pb.NewTestServiceClient(dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(c.Node(0).Server()))))
			for _, row := range []struct {
				sent metadata.MD
				want []string // the authorization that a handler gets
			}{
				{metadata.MD{"authorization": {bearer}}, nil},
				{metadata.MD{"authorization": {"bEARER " + annsToken}}, nil},
				{metadata.MD{"authorization": {bearer, bearer, annsToken}}, nil},
				{metadata.MD{"authorization": {bearer, "Bearer the-services"}}, []string{"Bearer the-services"}},
				{metadata.MD{"sec-websocket-protocol": {"a, mpreg.token." + annsToken}}, nil},
				{metadata.MD{"sec-websocket-protocol": {"mpreg.token." + annsToken}, "authorization": {"Basic YTpi"}}, []string{"Basic YTpi"}},
			} {
				ctx := metadata.AppendToOutgoingContext(metadata.NewOutgoingContext(t.Context(), row.sent), "tenant", "acme")
				for i, call := range []func(context.Context, pb.TestServiceClient) error{callUnary, callStream, callPlain} {
					must(t, call(ctx, stub))
					got := <-seen
					all := fmt.Sprint(map[string][]string(got.metadata), got.info.Headers)
					if strings.Contains(all, annsToken) || !strings.Contains(all, "acme") || got.info.Identity.Name != "ann" {
						t.Errorf("call %d with %v: node %d sees the caller %q and %s", i, row.sent, provider, got.info.Identity.Name, all)
					}
					if isHandler := i < 2; isHandler && !slices.Equal(got.metadata["authorization"], row.want) {
						t.Errorf("call %d with %v: authorization is %q, want %q", i, row.sent, got.metadata["authorization"], row.want)
					}
				}
			}
		})
	}
}

// TestServiceChecksItsOwnToken has a node without authentication, which leaves every token to the service.
func TestServiceChecksItsOwnToken(t *testing.T) {
	onEachPath(t, func(t *testing.T, connect func(service) pb.TestServiceClient) {
		seen := make(chan sighting, 1)
		must(t, callUnary(metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer own"), connect(witness(seen))))
		if got := (<-seen).metadata["authorization"]; !slices.Equal(got, []string{"Bearer own"}) {
			t.Errorf("authorization is %q", got)
		}
	})
}
