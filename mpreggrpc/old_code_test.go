package mpreggrpc_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"github.com/mpreg/mpreg/mpreggrpc"
	"github.com/mpreg/mpreg/mpregtest"
)

// A tagged message is like those of protoc-gen-go before 1.4: it has only struct tags.
type tagged struct {
	Text string `protobuf:"bytes,1,opt,name=text,proto3" json:"text,omitempty" validate:"email"`
}

func (m *tagged) Reset()         { *m = tagged{} }
func (m *tagged) String() string { return m.Text }
func (*tagged) ProtoMessage()    {}

// A selfEncoding message is like those of gogo with custom types: only its methods know its format.
type selfEncoding struct{ text string }

func (m *selfEncoding) Reset()         { *m = selfEncoding{} }
func (m *selfEncoding) String() string { return m.text }
func (*selfEncoding) ProtoMessage()    {}

func (m *selfEncoding) Marshal() ([]byte, error) {
	return append([]byte{1<<3 | 2, byte(len(m.text))}, m.text...), nil
}

func (m *selfEncoding) Unmarshal(wire []byte) error {
	m.text = string(wire[2:])
	return nil
}

// oldService has no descriptor, because gogo registers its own elsewhere.
var oldService = grpc.ServiceDesc{
	ServiceName: "old.Echo",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{
		MethodName: "One",
		Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			in := new(tagged)
			err := decode(in)
			return &selfEncoding{in.Text + "!"}, err
		},
	}},
	Streams: []grpc.StreamDesc{{
		StreamName: "Many", ClientStreams: true, ServerStreams: true,
		Handler: func(_ any, s grpc.ServerStream) error {
			for in := new(selfEncoding); s.RecvMsg(in) == nil; {
				if err := s.SendMsg(&tagged{in.text + "!"}); err != nil {
					return err
				}
			}
			return nil
		},
	}},
}

func TestOldGeneratedCode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		reference := grpc.NewServer()
		reference.RegisterService(&oldService, nil)
		mpreggrpc.Registrar{Server: c.Node(1).Server()}.RegisterService(&oldService, nil)
		c.WaitConverged()
		for i, conn := range append(connsOf(t, c.Node(0)), mpreggrpc.Conn{Client: c.Node(1).Server().Client()}, dialGRPC(t, reference)) {
			for range 2 {
				var one tagged
				must(t, conn.Invoke(t.Context(), "/old.Echo/One", &selfEncoding{"a"}, &one))
				var many selfEncoding
				stream, err := conn.NewStream(t.Context(), &oldService.Streams[0], "/old.Echo/Many")
				must(t, err)
				must(t, stream.SendMsg(&tagged{"b"}))
				must(t, stream.CloseSend())
				must(t, stream.RecvMsg(&many))
				if err := stream.RecvMsg(&many); one.Text != "a!" || many.text != "b!" || err != io.EOF {
					t.Errorf("connection %d: got %q, %q and %v", i, one.Text, many.text, err)
				}
			}
		}
	})
}
