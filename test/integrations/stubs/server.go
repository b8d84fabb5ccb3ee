package stubs

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/test/integrations/stubs/suitepb"
)

// A RunFunc runs a function of the suite, and passes its result or each of its items to send. input may be nil.
type RunFunc = func(ctx context.Context, function string, args []json.RawMessage, input items, send func(json.RawMessage) error) error

// Register registers the methods on node.
func (Adapter) Register(node *mpreg.Server, run RunFunc) {
	s := &server{run: run}
	r := mpreggrpc.Registrar{Server: node}
	suitepb.RegisterCallsServer(r, s)
	suitepb.RegisterBlockingServer(r, s)
	suitepb.RegisterStreamsServer(r, s)
	r.Options = []mpreg.FuncOption{mpreg.MaxConcurrent(1)}
	suitepb.RegisterSerialServer(r, s)
}

type (
	arguments = suitepb.Arguments
	value     = suitepb.Value

	responseStream = grpc.ServerStreamingServer[value]
	requestStream  = grpc.ClientStreamingServer[value, value]
)

// server implements all services, with nothing but the API of gRPC.
type server struct {
	suitepb.UnimplementedCallsServer
	suitepb.UnimplementedBlockingServer
	suitepb.UnimplementedSerialServer
	suitepb.UnimplementedStreamsServer
	run RunFunc
}

// serve runs the function of the method that ctx belongs to.
func (s *server) serve(ctx context.Context, encoded [][]byte, input items, send func(*value) error) error {
	fullName, _ := grpc.Method(ctx)
	args := make([]json.RawMessage, len(encoded))
	for i := range encoded {
		args[i] = encoded[i]
	}
	return s.run(ctx, functionOf(fullName), args, input, func(v json.RawMessage) error { return send(&value{Json: v}) })
}

func (s *server) unary(ctx context.Context, a *arguments) (result *value, err error) {
	err = s.serve(ctx, a.GetJson(), nil, func(v *value) error {
		result = v
		return nil
	})
	return result, err
}

func (s *server) produce(a *arguments, out responseStream) error {
	return s.serve(out.Context(), a.GetJson(), nil, out.Send)
}

func (s *server) consume(ctx context.Context, recv func() (*value, error), send func(*value) error) error {
	var args [][]byte
	for _, arg := range metadata.ValueFromIncomingContext(ctx, argumentsKey) {
		args = append(args, []byte(arg))
	}
	return s.serve(ctx, args, received(recv), send)
}

// received yields the messages of a stream, and then its error unless it has ended cleanly.
func received(recv func() (*value, error)) items {
	return func(yield func(json.RawMessage, error) bool) {
		for {
			v, err := recv()
			if errors.Is(err, io.EOF) || !yield(v.GetJson(), err) || err != nil {
				return
			}
		}
	}
}

func (s *server) Add(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Identity(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Repeat(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Record(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Forbidden(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Fail(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) FailWith(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Nested(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) Block(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) BlockIdempotent(ctx context.Context, a *arguments) (*value, error) {
	return s.unary(ctx, a)
}

func (s *server) BlockStubbornly(ctx context.Context, a *arguments) (*value, error) {
	return s.unary(ctx, a)
}

func (s *server) BlockThenFill(ctx context.Context, a *arguments) (*value, error) {
	return s.unary(ctx, a)
}

func (s *server) BlockWith(ctx context.Context, a *arguments) (*value, error) { return s.unary(ctx, a) }

func (s *server) BlockSerially(ctx context.Context, a *arguments) (*value, error) {
	return s.unary(ctx, a)
}

func (s *server) BlockStubbornlySerially(ctx context.Context, a *arguments) (*value, error) {
	return s.unary(ctx, a)
}

func (s *server) Count(a *arguments, out responseStream) error { return s.produce(a, out) }

func (s *server) Trickle(a *arguments, out responseStream) error { return s.produce(a, out) }

func (s *server) Flood(a *arguments, out responseStream) error { return s.produce(a, out) }

func (s *server) FailAfterItem(a *arguments, out responseStream) error { return s.produce(a, out) }

func (s *server) Consume(in requestStream) error {
	return s.consume(in.Context(), in.Recv, in.SendAndClose)
}

func (s *server) ConsumeOne(in requestStream) error {
	return s.consume(in.Context(), in.Recv, in.SendAndClose)
}

func (s *server) Mirror(both grpc.BidiStreamingServer[value, value]) error {
	return s.consume(both.Context(), both.Recv, both.Send)
}
