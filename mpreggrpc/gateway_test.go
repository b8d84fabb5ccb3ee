package mpreggrpc_test

import (
	"bytes"
	"context"
	"io"
	"iter"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestGatewayWithoutGeneratedCode calls functions that no linked descriptor declares.
func TestGatewayWithoutGeneratedCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i == 1 {
				s.MustRegister("a.B/Text", func(p *pb.Payload) *wrapperspb.StringValue { return wrapperspb.String(string(p.GetBody())) })
				s.MustRegister("a.B/Echo", func(in iter.Seq2[*pb.Payload, error]) iter.Seq2[*pb.Payload, error] { return in })
				s.MustRegister("a.B/Plain", func(n int) int { return n })
			}
			return nil
		}), mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithAuthorizer(func(_ context.Context, inv *mpreg.Invocation) error {
				if inv.Function == "a.B/Text" && inv.Args[0].String() != `{"body":"aGk=","type":"COMPRESSABLE"}` {
					t.Errorf("an authorizer sees %v", inv.Args[0])
				}
				return nil
			})}
		}))
		conn := dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(c.Node(0).Server())))
		var text wrapperspb.StringValue
		if err := conn.Invoke(t.Context(), "/a.B/Text", payload("hi"), &text); text.GetValue() != "hi" {
			t.Errorf("got %v, %v", &text, err)
		}
		stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/a.B/Echo")
		must(t, err)
		for _, want := range []string{"a", "b"} {
			must(t, stream.SendMsg(payload(want)))
			var got pb.Payload
			if err := stream.RecvMsg(&got); string(got.GetBody()) != want {
				t.Errorf("got %v, %v; want %s", &got, err, want)
			}
		}
		stream.CloseSend()
		if err := stream.RecvMsg(new(pb.Payload)); err != io.EOF {
			t.Errorf("got %v, want io.EOF", err)
		}
		wantCode(t, conn.Invoke(t.Context(), "/a.B/Missing", payload(""), &text), codes.Unimplemented)
		wantCode(t, conn.Invoke(t.Context(), "/a.B/Plain", payload(""), &text), codes.Unimplemented)
	})
}

// TestGatewayReusesOnlyFreeMemory has a provider on another node, whose messages are recycled, and one on the gateway's own,
// which keeps its arguments.
func TestGatewayReusesOnlyFreeMemory(t *testing.T) {
	for provider := range 2 {
		synctest.Test(t, func(t *testing.T) {
			const callers, rounds = 8, 5
			kept := make(chan mpreg.Value, callers*rounds)
			c := mpregtest.NewCluster(t, 2)
			c.Node(provider).Server().MustRegister("a.B/Keep", func(v mpreg.Value) mpreg.Value {
				kept <- v
				return v
			})
			registrar := &mpreggrpc.Registrar{Server: c.Node(provider).Server()}
			pb.RegisterTestServiceServer(registrar, service{unary: func(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
				body, err := mpreg.Call[[]byte](ctx, c.Node(0).Server().Client().With(mpreg.UseCodec(codec.CBOR{})), "a.B/Keep", r.GetPayload().GetBody())
				return &pb.SimpleResponse{Payload: &pb.Payload{Body: body}}, err
			}})
			c.WaitConverged()
			client := pb.NewTestServiceClient(dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(c.Node(0).Server()))))
			var calls sync.WaitGroup
			for i := range callers {
				calls.Go(func() {
					want := strings.Repeat(strconv.Itoa(i), 10_000)
					for range rounds {
						got, err := client.UnaryCall(t.Context(), &pb.SimpleRequest{Payload: payload(want)})
						if string(got.GetPayload().GetBody()) != want {
							t.Errorf("caller %d got %.20q, %v", i, got.GetPayload().GetBody(), err)
						}
					}
				})
			}
			calls.Wait()
			close(kept)
			for v := range kept {
				var body []byte
				if err := v.Decode(&body); err != nil || bytes.Count(body, body[:1]) != 10_000 {
					t.Errorf("a kept argument has become %.20q, %v", body, err)
				}
			}
		})
	}
}

func TestGatewayActsForItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return &pb.SimpleResponse{Username: mpreg.InfoFromContext(ctx).Identity.Name}, nil
		}}, mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{
				mpreg.WithToken("n"),
				mpreg.WithAuthenticator(mpreg.AnyOf(
					mpreg.TokenHolder(mpreg.Identity{Name: "node", Node: true}, "n"),
					mpreg.TokenHolder(mpreg.Identity{Name: "ann"}, "a"),
					mpreg.TokenHolder(mpreg.Identity{Name: "bob"}, "b"))),
				mpreg.WithAuthorizer(func(ctx context.Context, _ *mpreg.Invocation) error {
					if mpreg.InfoFromContext(ctx).Identity.Name == "bob" {
						return mpreg.PermissionDenied
					}
					return nil
				}),
			}
		}))
		conn := dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(c.Node(0).Server())))
		for token, want := range map[string]codes.Code{"": codes.Unauthenticated, "x": codes.Unauthenticated, "b": codes.PermissionDenied, "a": codes.OK} {
			ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token)
			got, err := pb.NewTestServiceClient(conn).UnaryCall(ctx, nil)
			if wantCode(t, err, want); err == nil && got.GetUsername() != "ann" {
				t.Errorf("the handler's caller is %q", got.GetUsername())
			}
			services, err := listServices(ctx, conn)
			if wantCode(t, err, want); err == nil && (len(services) != 1 || services[0].GetName() != "grpc.testing.TestService") {
				t.Errorf("got the services %v", services)
			}
		}
	})
}

func listServices(ctx context.Context, conn *grpc.ClientConn) ([]*reflectionpb.ServiceResponse, error) {
	stream, err := reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(ctx)
	if err != nil {
		return nil, err
	}
	stream.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}})
	response, err := stream.Recv()
	return response.GetListServicesResponse().GetService(), err
}
