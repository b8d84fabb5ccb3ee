package mpregproto_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	_ "github.com/mpreg/mpreg/mpregproto"
)

var codecs = []codec.Codec{codec.JSON{}, codec.CBOR{}}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func payment(cents int64) *shoppb.Payment { return shoppb.Payment_builder{Cents: cents}.Build() }

func fullOrder() *shoppb.Order {
	return &shoppb.Order{
		OrderId: math.MaxInt64, Status: shoppb.Status_STATUS_PAID, Items: []*shoppb.Item{{Sku: "a", UnitCount: 2}, {}},
		PlacedAt: timestamppb.New(time.Unix(1e9, 5)), Delivery: &shoppb.Order_StoreId{}, Flags: map[bool]string{true: "y", false: ""},
		Gifts: map[int64]*shoppb.Item{math.MinInt64: {Sku: "g"}}, Weight: new(0.0), Note: structpb.NewNullValue(), Receipt: []byte{0xff, 0xfe},
	}
}

// samples returns messages that protojson can encode too.
func samples() []proto.Message {
	extended := new(descriptorpb.FeatureSet)
	proto.SetExtension(extended, gofeaturespb.E_Go, &gofeaturespb.GoFeatures{LegacyUnmarshalJsonEnum: new(true)})
	dynamic := dynamicpb.NewMessage(fullOrder().ProtoReflect().Descriptor())
	proto.Merge(dynamic, fullOrder())
	object := must(structpb.NewStruct(map[string]any{"a": []any{1, 1e20, 0.1, nil, "x", true}, "fields": map[string]any{}}))
	return []proto.Message{
		fullOrder(), &shoppb.Order{}, &shoppb.Order{Status: 7, Weight: new(math.Inf(-1))}, payment(1999), payment(0),
		shoppb.Payment_builder{CurrencyCode: new("")}.Build(), extended, dynamic, &emptypb.Empty{},
		protodesc.ToFileDescriptorProto(shoppb.File_order_proto),
		object, structpb.NewStructValue(object), object.GetFields()["a"].GetListValue(),
		timestamppb.New(time.Unix(-1, 1)), durationpb.New(-1500 * time.Millisecond), &fieldmaskpb.FieldMask{Paths: []string{"a_b.c", "d"}},
		wrapperspb.Bool(false), wrapperspb.String("é"), wrapperspb.Bytes(nil), wrapperspb.Int32(math.MinInt32), wrapperspb.Int64(1<<53 + 1),
		wrapperspb.UInt32(math.MaxUint32), wrapperspb.UInt64(math.MaxUint64), wrapperspb.Double(math.NaN()), wrapperspb.Double(1e300),
		wrapperspb.Float(0.1), wrapperspb.Float(7.038531e-26), wrapperspb.Float(math.MaxFloat32),
		&anypb.Any{}, must(anypb.New(payment(5))), must(anypb.New(durationpb.New(1))), must(anypb.New(&emptypb.Empty{})),
		must(anypb.New(must(anypb.New(wrapperspb.Int64(3))))), must(anypb.New(structpb.NewNullValue())),
	}
}

func same(t *testing.T, want, got any) {
	t.Helper()
	bothNaN := cmp.Comparer(func(a, b float64) bool { return a == b || math.IsNaN(a) && math.IsNaN(b) })
	if diff := cmp.Diff(want, got, protocmp.Transform(), bothNaN); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func blank(m proto.Message) proto.Message { return m.ProtoReflect().New().Interface() }

func TestRoundTrip(t *testing.T) {
	for i, want := range append(samples(), &fieldmaskpb.FieldMask{Paths: []string{"*"}}, &anypb.Any{TypeUrl: "x/unlinked.Type", Value: []byte{8, 1}}) {
		t.Run(fmt.Sprintf("%d %T", i, want), func(t *testing.T) {
			for _, from := range codecs {
				got := blank(want)
				testkit.Must(t, must(codec.Encode(from, want)).DecodeArgument(got))
				same(t, want, got)
			}
			got := blank(want)
			testkit.Must(t, must(must(codec.Encode(codec.JSON{}, want)).In(codec.CBOR{})).DecodeArgument(got))
			same(t, want, got)
		})
	}
}

func TestAgreesWithProtojson(t *testing.T) {
	for i, want := range samples() {
		t.Run(fmt.Sprintf("%d %T", i, want), func(t *testing.T) {
			got := blank(want)
			testkit.Must(t, protojson.Unmarshal(must(codec.JSON{}.Append(nil, want)), got))
			same(t, want, got)
			testkit.Must(t, codec.JSON{}.Decode(must(protojson.Marshal(want)), got))
			same(t, want, got)
		})
	}
}

func TestEncodedForm(t *testing.T) {
	const want = `{"flags":{},"gifts":{},"items":[],"order_id":9007199254740993,"placed_at":null,"receipt":"","status":"STATUS_UNSPECIFIED","weight":null}`
	if got := string(must(codec.JSON{}.Append(nil, &shoppb.Order{OrderId: 1<<53 + 1}))); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestNestedInGoValues(t *testing.T) {
	type batch struct {
		First    *shoppb.Payment
		None     *shoppb.Payment
		All      []*shoppb.Order
		ByName   map[string]*shoppb.Payment
		ByStatus map[shoppb.Status]shoppb.Status
		Count    int `json:"n,omitempty"`
	}
	want := batch{payment(1), nil, []*shoppb.Order{fullOrder(), nil}, map[string]*shoppb.Payment{"a": payment(2)}, map[shoppb.Status]shoppb.Status{1: 9}, 3}
	for _, c := range codecs {
		var got batch
		testkit.Must(t, must(codec.Encode(c, want)).DecodeArgument(&got))
		same(t, want, got)
		var list []*shoppb.Payment
		testkit.Must(t, must(codec.Encode(c, []any{payment(4), proto.Message(payment(5))})).DecodeArgument(&list))
		same(t, []*shoppb.Payment{payment(4), payment(5)}, list)
	}
}

func TestAcceptedForms(t *testing.T) {
	for text, want := range map[string]*shoppb.Order{
		`{"orderId": "7", "future": {"a": 1}}`:        {OrderId: 7},
		`{"OrderID": 7.0, "status": 1}`:               {OrderId: 7, Status: 1},
		`{"order_id": null, "orderId": 7}`:            {OrderId: 7},
		`{"address": null, "storeId": 2}`:             {Delivery: &shoppb.Order_StoreId{StoreId: 2}},
		`{"receipt": "__4"}`:                          {Receipt: []byte{0xff, 0xfe}},
		`{"placed_at":{"seconds":5},"Delivery":null}`: {PlacedAt: &timestamppb.Timestamp{Seconds: 5}}, // from a sender without the import
	} {
		var got *shoppb.Order
		testkit.Must(t, codec.Raw(nil, []byte(text)).DecodeArgument(&got))
		same(t, want, got)
	}
}

func TestRejectedForms(t *testing.T) {
	for _, row := range []struct {
		into       proto.Message
		text, want string
	}{
		{&shoppb.Order{}, `{"status": "PAID"}`, `status is the string "PAID", and must be a number or one of STATUS_UNSPECIFIED, STATUS_PAID`},
		{&shoppb.Order{}, `{"items": [{}, {"unitCount": 2147483648}]}`, "items[1].unitCount is the number 2147483648, and must be a whole number from -2147483648 to 2147483647"},
		{&shoppb.Order{}, `{"order_id": 1.5}`, "must be a whole number"},
		{&shoppb.Order{}, `{"order_id": 9007199254740993.0}`, "must be a whole number"},
		{&shoppb.Order{}, `{"store_id": -1}`, "from 0 to 4294967295"},
		{&shoppb.Order{}, `{"order_id": 0, "orderId": 2}`, "sets the field order_id a second time"},
		{&shoppb.Order{}, `{"address": "", "store_id": 2}`, "both are members of the oneof delivery"},
		{&shoppb.Order{}, `{"items": [null]}`, "items[0] is null, and must be an object"},
		{&shoppb.Order{}, `{"flags": {"yes": ""}}`, `flags has a key that is the string "yes"`},
		{&shoppb.Order{}, `{"gifts": {"1": {}, "01": {}}}`, "has the key 1 twice"},
		{&shoppb.Order{}, `{"placed_at": "today"}`, "must be a time in RFC 3339"},
		{&shoppb.Order{}, `{"placed_at": {"day": 1}}`, "must be a time in RFC 3339"},
		{&shoppb.Order{}, `{"ordr_id": 1}`, `has no field "ordr_id": did you mean "order_id"?`},
		{&shoppb.Order{}, `{"order_id": 1, "Delivery": {"Address": "x"}}`, "must import package mpregproto too"},
		{&shoppb.Order{}, `[]`, "is a list of 0, and must be an object"},
		{&wrapperspb.FloatValue{}, `1e39`, "within the range of float32"},
		{&anypb.Any{}, `{"@type": "x/unlinked.Type", "a": 1}`, "a message type that the receiver imports"},
		{&anypb.Any{}, `{"cents": 1}`, `an object with the key "@type"`},
		{&descriptorpb.UninterpretedOption_NamePart{}, `{"name_part": "a"}`, "is_extension"},
	} {
		if err := codec.Raw(nil, []byte(row.text)).DecodeArgument(row.into); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: got %v, want %q", row.text, err, row.want)
		}
	}
}

func TestUnencodable(t *testing.T) {
	cyclic := new(descriptorpb.DescriptorProto)
	cyclic.NestedType = []*descriptorpb.DescriptorProto{cyclic}
	for _, c := range codecs {
		if _, err := codec.Encode(c, cyclic); !errors.Is(err, codec.ErrDepth) {
			t.Errorf("a cycle in %s: %v", c.Name(), err)
		}
		for want, v := range map[string]any{
			"placed_at: ":               &shoppb.Order{PlacedAt: &timestamppb.Timestamp{Nanos: -1}},
			"embeds a protobuf message": struct{ *shoppb.Payment }{payment(1)},
			"has no descriptor":         new(dynamicpb.Message),
		} {
			if _, err := codec.Encode(c, v); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", c.Name(), err, want)
			}
		}
	}
}

// Whatever decodes as a message survives another round trip.
func FuzzDecode(f *testing.F) {
	f.Add(must(codec.JSON{}.Append(nil, fullOrder())))
	f.Add([]byte(`{"@type":"x/google.protobuf.FeatureSet","[pb.go]":{}}`))
	f.Add([]byte(`{"@type":"x/google.protobuf.Any","value":{"@type":"x/mpreg.shop.Order","note":[null]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, first := range []proto.Message{new(shoppb.Order), new(anypb.Any)} {
			if codec.Raw(nil, data).DecodeArgument(first) != nil {
				continue
			}
			again, err := codec.JSON{}.Append(nil, first)
			if err != nil {
				continue // such as a Timestamp that is out of range
			}
			second := blank(first)
			testkit.Must(t, codec.JSON{}.Decode(again, second))
			same(t, json.RawMessage(again), json.RawMessage(must(codec.JSON{}.Append(nil, second))))
		}
	})
}
