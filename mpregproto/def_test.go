package mpregproto_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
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
	s := nodetest.Serve(t, mpreg.Config{})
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

func TestCheckDistinguishesScalarTypes(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	s.MustRegister("duration", func(*durationpb.Duration) {})
	s.MustRegister("mask", func(*fieldmaskpb.FieldMask) {})
	s.MustRegister("float", func(*wrapperspb.FloatValue) {})
	const (
		duration mpreg.Def[func(context.Context, *timestamppb.Timestamp) error]  = "duration"
		mask     mpreg.Def[func(context.Context, *durationpb.Duration) error]    = "mask"
		float    mpreg.Def[func(context.Context, *wrapperspb.DoubleValue) error] = "float"
	)
	ctx, byName := t.Context(), s.Client().With(mpreg.UseCodec(codec.JSON{}))
	for want, err := range map[string]error{
		"takes a google.protobuf.Duration":  duration.Check(ctx, byName),
		"takes a google.protobuf.FieldMask": mask.Check(ctx, byName),
		"takes a 32-bit float":              float.Check(ctx, byName),
		"takes google.protobuf.Duration":    duration.Check(ctx, s.Client()),
		"takes google.protobuf.FieldMask":   mask.Check(ctx, s.Client()),
		"takes google.protobuf.FloatValue":  float.Check(ctx, s.Client()),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	defined(t, s, "same duration", &durationpb.Duration{Seconds: 1})
	defined(t, s, "same mask", &fieldmaskpb.FieldMask{Paths: []string{"a.b"}})
}
