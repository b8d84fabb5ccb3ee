package mpregproto_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
)

// defined registers, checks and calls a definition that takes and returns m.
func defined[M proto.Message](t *testing.T, s *mpreg.Server, name string, m M) {
	t.Helper()
	def := mpreg.Def[func(context.Context, M) (M, error)](name)
	testkit.Must(t, def.Register(s, mirror[M], nil))
	if err := def.Check(t.Context(), s.Client()); err != nil {
		t.Errorf("%T: %v", m, err)
	}
	if got, err := def.Bind(s.Client())(t.Context(), m); err != nil || !proto.Equal(got, m) {
		t.Errorf("%T: got %v, %v, want %v", m, got, err, m)
	}
}

func TestDefinitions(t *testing.T) {
	s := testkit.Serve(t, mpreg.Config{})
	defined(t, s, "order", new(shoppb.Order))
	defined(t, s, "pay", new(shoppb.Payment))
	defined(t, s, "empty", new(emptypb.Empty))
	defined(t, s, "struct", new(structpb.Struct))
	defined(t, s, "value", structpb.NewBoolValue(true))
	defined(t, s, "time", &timestamppb.Timestamp{Seconds: 1})
	defined(t, s, "recursive", &descriptorpb.DescriptorProto{NestedType: []*descriptorpb.DescriptorProto{{Name: new("inner")}}})

	const wrong mpreg.Def[func(context.Context, *timestamppb.Timestamp) (*shoppb.Order, error)] = "order"
	if err := wrong.Check(t.Context(), s.Client()); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("another message type: %v", err)
	}
}
