package mpreggrpc_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	traceID     = "0af7651916cd43dd8448eb211c80319c"
	traceparent = "00-" + traceID + "-b7ad6b7169203331-01"
)

// outsiders are the ways to call the function plainName with x-role, a trace and a deadline.
var outsiders = map[string]func(context.Context, *testing.T, *mpreg.Server){
	"gateway": func(ctx context.Context, t *testing.T, s *mpreg.Server) {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-role", "admin", "traceparent", traceparent, "tracestate", "a=1")
		must(t, callPlain(ctx, pb.NewTestServiceClient(dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(s))))))
	},
	"stub": func(ctx context.Context, t *testing.T, s *mpreg.Server) {
		ctx = metadata.AppendToOutgoingContext(mpreg.ContextWithTrace(ctx, traceparent, "a=1"), "x-role", "admin")
		must(t, callPlain(ctx, stubOf(s.Client())))
	},
	"Go header": func(ctx context.Context, t *testing.T, s *mpreg.Server) {
		client := s.Client().With(mpreg.Header("X-Role", "admin"))
		_, err := client.Call(mpreg.ContextWithTrace(ctx, traceparent, "a=1"), plainName, map[string]any{})
		must(t, err)
	},
	"HTTP": func(ctx context.Context, t *testing.T, s *mpreg.Server) {
		r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/call/"+plainName+"?timeout=1m", strings.NewReader("[{}]"))
		r.RemoteAddr = "127.0.0.1:1"
		r.Header = http.Header{"Mpreg-Header-X-Role": {"admin"}, "Traceparent": {traceparent}, "Tracestate": {"a=1"}}
		w := httptest.NewRecorder()
		if s.HTTP().ServeHTTP(w, r); w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
	},
}

// TestNestedStubSendsOnlyOwnMetadata calls a plain function, which calls a handler, which calls another one.
func TestNestedStubSendsOnlyOwnMetadata(t *testing.T) {
	for name, call := range outsiders {
		for _, own := range []metadata.MD{nil, {"x-role": {"guest"}}} {
			for entry := range 2 {
				synctest.Test(t, func(t *testing.T) {
					nested := pb.NewTestServiceClient(mpreggrpc.Conn{})
					check := func(ctx context.Context, wantRole []string) {
						md, _ := metadata.FromIncomingContext(ctx)
						_, hasDeadline := ctx.Deadline()
						isTraced := strings.Contains(strings.Join(md["traceparent"], ""), traceID) && slices.Equal(md["tracestate"], []string{"a=1"})
						if !slices.Equal(md["x-role"], wantRole) || len(md) != 2+len(wantRole) || !isTraced || !hasDeadline {
							t.Errorf("%s to node %d: got %v and deadline %t, want the role %q", name, entry, map[string][]string(md), hasDeadline, wantRole)
						}
					}
					reached := make(chan struct{})
					c := mpregtest.NewCluster(t, 2)
					registerWithPlain(t, c.Node(1).Server(), service{
						unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
							check(ctx, own["x-role"])
							return &pb.SimpleResponse{}, callStream(ctx, nested)
						},
						bidi: func(stream bidiStream) error {
							check(stream.Context(), nil)
							close(reached)
							return nil
						},
					}, func(ctx context.Context) error {
						for _, role := range own["x-role"] {
							ctx = metadata.AppendToOutgoingContext(ctx, "x-role", role)
						}
						return callUnary(ctx, nested)
					})
					c.WaitConverged()
					ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
					defer cancel()
					call(ctx, t, c.Node(entry).Server())
					<-reached
				})
			}
		}
	}
}

// TestKeptClientSendsNoInheritedMetadata uses the client of a function after that has returned, with an unrelated context.
func TestKeptClientSendsNoInheritedMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen, kept := make(chan sighting, 1), make(chan *mpreg.Client, 1)
		c := newCluster(t, 2, witness(seen))
		s := c.Node(0).Server()
		s.MustRegister("keep", func(ctx context.Context) { kept <- mpreg.FromContext(ctx) })
		_, err := s.Client().With(mpreg.Header("x-role", "admin")).Call(t.Context(), "keep")
		must(t, err)
		must(t, callUnary(t.Context(), stubOf(<-kept)))
		if got := <-seen; len(got.metadata) > 0 || got.info.Headers["x-role"] != "admin" {
			t.Errorf("got the metadata %q and the headers %q", map[string][]string(got.metadata), got.info.Headers)
		}
	})
}

func TestHeadersAreMetadataWithoutStub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan sighting, 1)
		_, err := newCluster(t, 2, witness(seen)).Client(mpreg.Header("Authorization", "Bearer own")).Call(t.Context(), unaryName, map[string]any{})
		must(t, err)
		if got := (<-seen).metadata["authorization"]; !slices.Equal(got, []string{"Bearer own"}) {
			t.Errorf("authorization is %q", got)
		}
	})
}
