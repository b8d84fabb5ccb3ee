package mpregproto_test

import (
	"iter"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
)

func isNil[M any](m *M) bool { return m == nil }

func TestNullRequest(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	for name, row := range map[string]struct {
		fn      any
		args    []any
		wantNil bool
	}{
		"message":   {isNil[shoppb.Order], []any{nil}, false},
		"timestamp": {isNil[timestamppb.Timestamp], []any{nil}, false},
		"value":     {isNil[structpb.Value], []any{nil}, true},
		"second":    {func(_ int, m *shoppb.Order) bool { return m == nil }, []any{1, nil}, true},
		"item": {func(in iter.Seq2[*shoppb.Order, error]) (found bool) {
			for m := range in {
				found = found || m == nil
			}
			return found
		}, []any{slices.Values([]*shoppb.Order{nil})}, false},
	} {
		s.MustRegister(name, row.fn)
		if got, err := mpreg.Call[bool](t.Context(), s.Client(), name, row.args...); got != row.wantNil || err != nil {
			t.Errorf("%s: got nil %t, %v", name, got, err)
		}
	}
	s.MustRegister("required", isNil[descriptorpb.UninterpretedOption_NamePart])
	if _, err := s.Client().Call(t.Context(), "required", nil); nodetest.AsError(t, err).Code != mpreg.InvalidArgument {
		t.Errorf("a message with required fields: %v", err)
	}
}
