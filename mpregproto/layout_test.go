package mpregproto_test

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregproto"
)

// The codecs read and write the fields of a generated struct directly, and those of a dynamic message through the
// protobuf library.
func TestGeneratedAgreesWithDynamic(t *testing.T) {
	for _, m := range append(samples(),
		&shoppb.Order{Items: []*shoppb.Item{nil}, Gifts: map[int64]*shoppb.Item{10: nil, 9: {}}, Delivery: &shoppb.Order_Address{}},
		&shoppb.Order{Weight: new(math.Inf(1)), Delivery: (*shoppb.Order_Address)(nil)},
		&shoppb.Order{PlacedAt: &timestamppb.Timestamp{Seconds: -1, Nanos: 120_000}},
	) {
		dynamic := dynamicpb.NewMessage(m.ProtoReflect().Descriptor())
		testkit.Must(t, proto.Unmarshal(must(proto.Marshal(m)), dynamic))
		for _, c := range codecs {
			got, want := must(codec.Encode(c, m)), must(codec.Encode(c, dynamic))
			if !bytes.Equal(got.Bytes(), want.Bytes()) {
				t.Errorf("%T in %s:\n got %s\nwant %s", m, c.Name(), got, want)
			}
		}
	}
}

func FuzzGeneratedAgreesWithDynamic(f *testing.F) {
	order := fullOrder()
	order.Note = nil
	f.Add(must(codec.JSON{}.Append(nil, order)))
	f.Add(must(codec.CBOR{}.Append(nil, order)))
	f.Add(must(protojson.Marshal(order)))
	f.Add([]byte(`{"note":null,"address":"a","store_id":null,"items":[null],"status":7,"placed_at":"0001-01-01T00:00:00,5Z"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, c := range codecs {
			got, want := new(shoppb.Order), dynamicpb.NewMessage(order.ProtoReflect().Descriptor())
			gotErr, wantErr := codec.Raw(c, data).DecodeArgument(got), codec.Raw(c, data).DecodeArgument(want)
			if (gotErr == nil) != (wantErr == nil) {
				t.Fatalf("%s: got %v, want %v", c.Name(), gotErr, wantErr)
			}
			if gotErr == nil {
				same(t, want, got)
			}
		}
	})
}

func TestTimestampAgreesWithProtojson(t *testing.T) {
	for _, nanos := range []int64{0, 1, 1_000, 120_000, 100_000_000, 123_400_000, 999_999_999} {
		want := timestamppb.New(time.Unix(-62135596800, nanos))
		v := must(codec.Encode(codec.JSON{}, want))
		got := new(timestamppb.Timestamp)
		testkit.Must(t, v.Decode(got))
		same(t, string(must(protojson.Marshal(want))), v.String())
		same(t, want, got)
	}
}

func TestMessagesAllocateLikeProtobuf(t *testing.T) {
	m := &typepb.Type{Name: "shop.Order"}
	for i := range int32(100) {
		m.Fields = append(m.Fields, &typepb.Field{Kind: typepb.Field_TYPE_INT64, Number: 1000 + i, Name: "amount"})
	}
	limit := 2 * allocs.PerRun(t, 10, func() { testkit.Must(t, proto.Unmarshal(must(proto.Marshal(m)), new(typepb.Type))) })
	for _, c := range codecs {
		got := allocs.PerRun(t, 10, func() { testkit.Must(t, must(codec.Encode(c, m)).Decode(new(typepb.Type))) })
		if got > limit {
			t.Errorf("a round trip in %s takes %.0f allocations, want at most %.0f", c.Name(), got, limit)
		}
	}
}

func TestInvalidTextIsLocated(t *testing.T) {
	orders := []*shoppb.Order{{Items: []*shoppb.Item{{}, {Sku: "\xff"}}}}
	for _, c := range []codec.Codec{codec.CBOR{}, mpregproto.Binary{}} {
		if _, err := codec.Encode(c, orders); err == nil || !strings.Contains(err.Error(), "at /0/items/1/sku: ") {
			t.Errorf("%s: got %v, want the text %q", c.Name(), err, "at /0/items/1/sku: ")
		}
	}
}
