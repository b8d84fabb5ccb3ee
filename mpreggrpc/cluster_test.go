package mpreggrpc_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

func stubOf(client *mpreg.Client) pb.TestServiceClient {
	return pb.NewTestServiceClient(mpreggrpc.Conn{Client: client})
}

func whereAmI(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	if md, _ := metadata.FromIncomingContext(ctx); md["mpreg-at"] != nil || md["mpreg-key"] != nil {
		return nil, errors.New("the handler got metadata for routing")
	}
	return &pb.SimpleResponse{Hostname: mpreg.InfoFromContext(ctx).Node}, nil
}

func TestMetadataStaysOutOfNestedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nested := pb.NewTestServiceClient(mpreggrpc.Conn{})
		c := newCluster(t, 2, service{unary: func(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			if !r.GetFillUsername() {
				return nested.UnaryCall(ctx, &pb.SimpleRequest{FillUsername: true})
			}
			md, _ := metadata.FromIncomingContext(ctx)
			return &pb.SimpleResponse{Username: fmt.Sprint(map[string][]string(md), mpreg.InfoFromContext(ctx).Headers)}, nil
		}})
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", strings.Repeat("secret", 3000))
		got, err := stubOf(c.Client()).UnaryCall(ctx, nil, mpreggrpc.With(mpreg.Header("Tenant", "acme")))
		if want := "map[] map[Tenant:acme mpreg.call.grpc:]"; got.GetUsername() != want {
			t.Errorf("the nested call sees %.200s, %v; want %s", got.GetUsername(), err, want)
		}
		_, err = nested.UnaryCall(t.Context(), nil)
		wantCode(t, err, codes.Internal)
		_, err = stubOf(c.Client()).UnaryCall(metadata.AppendToOutgoingContext(ctx, "a-bin", strings.Repeat("\x00", 200<<10)), nil)
		wantCode(t, err, codes.ResourceExhausted)
		wantExecuted(t, err, mpreg.ExecutedNo)
	})
}

func TestRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 20, mpregtest.Latency(10*time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s}, service{unary: whereAmI})
			return s.SetResources(fmt.Sprint("host=", i))
		}))
		stub := stubOf(c.Node(0).Client())
		gateway := pb.NewTestServiceClient(dialGRPC(t, grpc.NewServer(mpreggrpc.Gateway(c.Node(1).Server()))))
		both := func(option mpreg.CallOption, key, value string) string {
			direct, err := stub.UnaryCall(t.Context(), nil, mpreggrpc.With(option))
			must(t, err)
			for _, caller := range []pb.TestServiceClient{stub, gateway} {
				got, err := caller.UnaryCall(metadata.AppendToOutgoingContext(t.Context(), key, value), nil)
				if got.GetHostname() != direct.GetHostname() {
					t.Errorf("%s: the metadata reaches %v, %v; and the option %v", value, got, err, direct)
				}
			}
			return direct.GetHostname()
		}
		byKey := map[string]bool{}
		for i := range 20 {
			if loc := fmt.Sprint("host=", i); both(mpreg.At(loc), "mpreg-at", loc) != c.Node(i).Name() {
				t.Errorf("%s runs on another node", loc)
			}
			byKey[both(mpreg.Key(i), "mpreg-key", fmt.Sprint(i))] = true
		}
		if len(byKey) < 5 {
			t.Errorf("20 keys reach only %v", byKey)
		}
	})
}

func TestMissingService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{unary: whereAmI})
		client := c.Node(0).Client()
		_, err := pb.NewUnimplementedServiceClient(mpreggrpc.Conn{Client: client}).UnimplementedCall(t.Context(), nil)
		wantCode(t, err, codes.Unimplemented)
		wantExecuted(t, err, mpreg.ExecutedNo)
		wantCode(t, mpreggrpc.Conn{Client: client}.Invoke(t.Context(), "/a.B/C", nil, nil), codes.Unimplemented)
		_, err = stubOf(client).EmptyCall(t.Context(), nil)
		wantCode(t, err, codes.Unimplemented)
		wantExecuted(t, err, mpreg.ExecutedYes)
		_, err = stubOf(client).UnaryCall(t.Context(), nil, mpreggrpc.With(mpreg.At("elsewhere")))
		wantCode(t, err, codes.Unavailable)

		for _, stop := range []func(){c.Node(1).Kill, func() { c.Node(1).Stop() }} {
			stop()
			c.WaitConverged()
			_, err = stubOf(client).UnaryCall(t.Context(), nil)
			wantCode(t, err, codes.Unavailable)
			wantExecuted(t, err, mpreg.ExecutedNo)
			time.AfterFunc(time.Minute, c.Node(1).Restart)
			_, err = stubOf(client).UnaryCall(t.Context(), nil, grpc.WaitForReady(true))
			must(t, err)
		}
	})
}

func TestUnavailableUntilJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, service{unary: whereAmI})
		c.Node(0).Kill()
		c.Partition([]int{0}, []int{1, 2})
		c.Node(0).Restart()
		_, err := stubOf(c.Node(0).Server().Client()).UnaryCall(t.Context(), nil)
		wantCode(t, err, codes.Unavailable)
	})
}

// registerLookup links the descriptor of a service whose method Get has no side effects, unlike Put.
var registerLookup = sync.OnceValue(func() error {
	request, response := new(".grpc.testing.SimpleRequest"), new(".grpc.testing.SimpleResponse")
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name: new("lookup.proto"), Dependency: []string{pb.File_grpc_testing_messages_proto.Path(), structpb.File_google_protobuf_struct_proto.Path()},
		Service: []*descriptorpb.ServiceDescriptorProto{{Name: new("Lookup"), Method: []*descriptorpb.MethodDescriptorProto{
			{Name: new("Any"), InputType: new(".google.protobuf.Value"), OutputType: new(".google.protobuf.Value")},
			{Name: new("Put"), InputType: request, OutputType: response},
			{Name: new("Get"), InputType: request, OutputType: response, Options: &descriptorpb.MethodOptions{
				IdempotencyLevel: descriptorpb.MethodOptions_NO_SIDE_EFFECTS.Enum(),
			}},
		}}},
	}, protoregistry.GlobalFiles)
	return errors.Join(err, protoregistry.GlobalFiles.RegisterFile(file))
})

func TestNullIsAValue(t *testing.T) {
	must(t, registerLookup())
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1)
		mpreggrpc.Registrar{Server: c.Node(0).Server()}.RegisterService(&grpc.ServiceDesc{ServiceName: "Lookup", Methods: []grpc.MethodDesc{{
			MethodName: "Any",
			Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
				v := new(structpb.Value)
				return v, decode(v)
			},
		}}}, nil)
		if v, err := c.Client().Call(t.Context(), "Lookup/Any", nil); err != nil || !v.IsNull() {
			t.Errorf("got %v, %v", v, err)
		}
	})
}

func TestIdempotentMethodSurvivesCrash(t *testing.T) {
	must(t, registerLookup())
	i := slices.IndexFunc(pb.TestService_ServiceDesc.Methods, func(m grpc.MethodDesc) bool { return m.MethodName == "UnaryCall" })
	handler := pb.TestService_ServiceDesc.Methods[i].Handler
	desc := &grpc.ServiceDesc{ServiceName: "Lookup", Methods: []grpc.MethodDesc{{MethodName: "Get", Handler: handler}, {MethodName: "Put", Handler: handler}}}
	for _, entry := range [][]int{{0}, {1, 2}} { // a relay retries, or else the client
		for method, want := range map[string]codes.Code{"/Lookup/Get": codes.OK, "/Lookup/Put": codes.Unavailable} {
			synctest.Test(t, func(t *testing.T) {
				var c *mpregtest.Cluster
				var crashed atomic.Bool
				c = mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == 0 {
						return nil
					}
					mpreggrpc.Registrar{Server: s}.RegisterService(desc, service{unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
						grpc.SendHeader(ctx, metadata.Pairs("node", s.Name()))
						if !crashed.Swap(true) {
							go c.Node(i).Kill()
							<-ctx.Done()
						}
						return nil, ctx.Err()
					}})
					return nil
				}))
				var header metadata.MD
				err := mpreggrpc.Conn{Client: c.ClientOf(entry)}.Invoke(t.Context(), method, &pb.SimpleRequest{}, &pb.SimpleResponse{}, grpc.Header(&header))
				if wantCode(t, err, want); err != nil {
					wantExecuted(t, err, mpreg.ExecutedMaybe)
				} else if len(header["node"]) != 1 {
					t.Errorf("got the header %v", header)
				}
			})
		}
	}
}

func TestRollingRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, service{bidi: echo, unary: func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			<-time.After(300 * time.Millisecond)
			return nil, nil
		}}, mpregtest.Latency(15*time.Millisecond))
		var stop atomic.Bool
		var callers sync.WaitGroup
		for i := range 4 {
			stub := stubOf(c.ClientOf([]int{i}))
			callers.Go(func() {
				for !stop.Load() {
					if err := errors.Join(second(stub.UnaryCall(t.Context(), nil)), pingPong(t.Context(), stub)); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		for _, node := range c.Nodes() {
			<-time.After(1100 * time.Millisecond)
			must(t, node.Stop())
			node.Restart()
			c.WaitConverged()
		}
		stop.Store(true)
		callers.Wait()
	})
}

func TestDrainTimeoutIsUnavailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{unary: func(ctx context.Context, _ *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			<-ctx.Done()
			return nil, status.FromContextError(ctx.Err()).Err()
		}})
		time.AfterFunc(time.Second, func() { c.Node(1).Stop() })
		_, err := stubOf(c.Node(0).Client()).UnaryCall(t.Context(), nil)
		wantCode(t, err, codes.Unavailable)
	})
}

func second[T any](_ T, err error) error { return err }

func pingPong(ctx context.Context, stub pb.TestServiceClient) error {
	stream, err := stub.FullDuplexCall(ctx)
	if err != nil {
		return err
	}
	stream.Send(nil)
	stream.CloseSend()
	if _, err := stream.Recv(); err != nil {
		return fmt.Errorf("no response: %w", err)
	}
	if _, err := stream.Recv(); err != io.EOF {
		return fmt.Errorf("no end: %w", err)
	}
	return nil
}

func TestOptionsApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			options := []mpreg.FuncOption{mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1), mpreg.Validate(func(request any) error {
				if r, ok := request.(*pb.SimpleRequest); ok && r.GetResponseSize() < 0 {
					return errors.New("negative size")
				}
				return nil
			})}
			pb.RegisterTestServiceServer(mpreggrpc.Registrar{Server: s, Options: options}, service{bidi: echo, unary: whereAmI})
			return nil
		}))
		stub := stubOf(c.Client())
		_, err := stub.FullDuplexCall(t.Context())
		must(t, err)
		synctest.Wait()
		err = pingPong(t.Context(), stub)
		wantCode(t, err, codes.ResourceExhausted)
		wantExecuted(t, err, mpreg.ExecutedNo)
		_, err = stub.UnaryCall(t.Context(), &pb.SimpleRequest{ResponseSize: -1})
		wantCode(t, err, codes.InvalidArgument)
		wantExecuted(t, err, mpreg.ExecutedNo)
	})
}

func TestInterceptorsRunInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log []string
		var r mpreggrpc.Registrar
		var conn mpreggrpc.Conn
		for _, name := range []string{"1", "2"} {
			conn.UnaryInterceptors = append(conn.UnaryInterceptors,
				func(ctx context.Context, method string, in, out any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
					return next(metadata.AppendToOutgoingContext(ctx, "via", name), method, in, out, cc, opts...)
				})
			conn.StreamInterceptors = append(conn.StreamInterceptors,
				func(ctx context.Context, d *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
					return next(metadata.AppendToOutgoingContext(ctx, "via", name), d, cc, method, opts...)
				})
			r.UnaryInterceptors = append(r.UnaryInterceptors, func(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
				log = append(log, fmt.Sprint(name, info.FullMethod, metadata.ValueFromIncomingContext(ctx, "via")))
				return next(ctx, in)
			})
			r.StreamInterceptors = append(r.StreamInterceptors, func(impl any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
				log = append(log, fmt.Sprint(name, *info, metadata.ValueFromIncomingContext(s.Context(), "via")))
				return next(impl, s)
			})
		}
		conn.Client = mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			r.Server = s
			pb.RegisterTestServiceServer(r, service{bidi: echo, unary: whereAmI})
			return nil
		})).Client()
		stub := pb.NewTestServiceClient(conn)
		must(t, errors.Join(second(stub.UnaryCall(t.Context(), nil)), pingPong(t.Context(), stub)))
		const unary, stream = "/" + unaryName + "[1 2]", "{/grpc.testing.TestService/FullDuplexCall true true} [1 2]"
		if want := []string{"1" + unary, "2" + unary, "1" + stream, "2" + stream}; !slices.Equal(log, want) {
			t.Errorf("got %q, want %q", log, want)
		}
	})
}

// TestOtherCallers checks that the methods are ordinary functions, whose callers never see response metadata.
func TestOtherCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{
			unary: func(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
				grpc.SetTrailer(ctx, metadata.Pairs("a", "b"))
				if r.GetResponseSize() < 0 {
					return nil, status.Error(codes.NotFound, "no such size")
				}
				return &pb.SimpleResponse{Payload: payload(strings.Repeat("x", int(r.GetResponseSize())))}, nil
			},
			bidi: func(s bidiStream) error {
				s.SendHeader(nil)
				return echo(s)
			},
		})
		const bidiName = "grpc.testing.TestService/FullDuplexCall"
		for _, call := range []struct{ name, body, want string }{
			{unaryName, `{"response_size": 3}`, `"body":"eHh4"`},
			{unaryName, `{"response_size": -1}`, `"grpc_code":"NOT_FOUND"`},
			{bidiName, `[[{"payload": {"body": "YQ=="}}]]`, `[{"payload":{"body":"YQ=="`},
		} {
			r := httptest.NewRequest(http.MethodPost, "http://localhost/call/"+call.name, strings.NewReader(call.body))
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			c.Node(0).Server().HTTP().ServeHTTP(w, r)
			if !strings.Contains(w.Body.String(), call.want) {
				t.Errorf("%s: got %s, want %s", call.body, w.Body, call.want)
			}
		}

		r := mpreg.NewRequest()
		first := r.Add(unaryName, &pb.SimpleRequest{ResponseSize: 2})
		last := r.Add(bidiName, []any{map[string]any{"payload": first.Field("payload")}})
		response, err := c.Node(0).Client().Do(t.Context(), r)
		must(t, err)
		if got, err := mpreg.Get[[]*pb.StreamingOutputCallResponse](response, last); len(got) != 1 || string(got[0].GetPayload().GetBody()) != "xx" {
			t.Errorf("got %v, %v", got, err)
		}
		r = mpreg.NewRequest()
		r.Add(unaryName, &pb.SimpleRequest{ResponseSize: -1})
		_, err = c.Client().Do(t.Context(), r)
		if s := mpreggrpc.Status(fmt.Errorf("wrapped: %w", err)); s.Code() != codes.NotFound || s.Message() != "no such size" || mpreggrpc.Status(nil).Err() != nil {
			t.Errorf("got the status %v", s)
		}
		const def mpreg.Def[func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error)] = unaryName
		must(t, def.Check(t.Context(), c.Client()))
	})
}

func TestStubCallsOrdinaryFunction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register(unaryName, func(r map[string]any) map[string]any {
				return map[string]any{"username": fmt.Sprint(r["response_size"])}
			})
		}))
		var header metadata.MD
		if got, err := stubOf(c.Client()).UnaryCall(t.Context(), &pb.SimpleRequest{ResponseSize: 7}, grpc.Header(&header)); got.GetUsername() != "7" {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

func TestOrdinaryFunctionReturnsStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := status.Error(codes.AlreadyExists, "taken")
		c := newCluster(t, 2, service{unary: func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error) { return nil, want }})
		c.Node(1).Server().MustRegister("a.B/PassOn", func(ctx context.Context, _ *pb.Empty) (*pb.SimpleResponse, error) {
			return stubOf(nil).UnaryCall(ctx, nil)
		})
		c.Node(1).Server().MustRegister("a.B/Name", func(*pb.Empty) error {
			return &mpreg.Error{Code: mpreg.Failed, Message: "taken", Details: map[string]any{"grpc_code": "ALREADY_EXISTS"}}
		})
		c.WaitConverged()
		for _, method := range []string{"/a.B/PassOn", "/a.B/Name"} {
			if err := (mpreggrpc.Conn{Client: c.Node(0).Client()}).Invoke(t.Context(), method, nil, nil); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", method, err, want)
			}
		}
	})
}

func TestInvalidRegistrations(t *testing.T) {
	server, err := mpreg.NewServer(mpreg.Config{})
	must(t, err)
	r := mpreggrpc.Registrar{Server: server}
	pb.RegisterTestServiceServer(r, service{})
	for want, register := range map[string]func(){
		"already registered": func() { pb.RegisterTestServiceServer(r, service{}) },
		"does not implement": func() { r.RegisterService(&pb.TestService_ServiceDesc, 7) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got the panic %s, want %s", got, want)
				}
			}()
			register()
		}()
	}
}

func TestConnUsesClientOfContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, service{unary: func(context.Context, *pb.SimpleRequest) (*pb.SimpleResponse, error) {
			return &pb.SimpleResponse{Username: "ada"}, nil
		}})
		ctx := mpreg.NewContext(t.Context(), c.Client())
		if got, err := pb.NewTestServiceClient(mpreggrpc.Conn{}).UnaryCall(ctx, &pb.SimpleRequest{}); got.GetUsername() != "ada" {
			t.Errorf("got %v, %v, want the handler's response", got, err)
		}
	})
}
