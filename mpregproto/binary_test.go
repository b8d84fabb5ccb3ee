package mpregproto_test

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/internal/wire/cborext"
	"github.com/mpreg/mpreg/mpregproto"
	"github.com/mpreg/mpreg/mpregtest"
)

var allCodecs = []codec.Codec{codec.JSON{}, codec.CBOR{}, mpregproto.Binary{}}

// newerItem returns an item with a field that this program does not know.
func newerItem(sku string) *shoppb.Item {
	item := &shoppb.Item{Sku: sku}
	item.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 7))
	return item
}

func TestBinaryRoundTrip(t *testing.T) {
	for _, m := range append(samples(), newerItem("a")) {
		v := must(codec.Encode(mpregproto.Binary{}, m))
		got := blank(m)
		must(0, v.Decode(got))
		same(t, m, got)
		for _, c := range codecs {
			if got, want := must(v.In(c)).String(), must(codec.Encode(c, m)).String(); got != want {
				t.Errorf("%T in %s: got %s, want %s", m, c.Name(), got, want)
			}
		}
	}
}

func TestBinaryKeepsNestedMessages(t *testing.T) {
	type batch struct {
		List  []*shoppb.Item
		ByKey map[string]*shoppb.Item
		Nil   *shoppb.Item
		Any   any
	}
	v := must(codec.Encode(mpregproto.Binary{}, batch{
		List: []*shoppb.Item{newerItem("a")}, ByKey: map[string]*shoppb.Item{"k": newerItem("b")}, Any: newerItem("c"),
	}))
	var got batch
	must(0, v.Decode(&got))
	same(t, newerItem("a"), got.List[0])
	same(t, newerItem("b"), got.ByKey["k"])
	same(t, map[string]any{"sku": "c", "unit_count": int64(0)}, got.Any)
}

func TestBinaryGraphKeepsUnknownFields(t *testing.T) {
	for _, keepBytes := range []int64{0, 1} { // with 1, results are leased
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, c *mpreg.Config) { c.KeepBytes = keepBytes }),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 0 {
					return nil
				}
				return errors.Join(s.Register("order", mirror[*shoppb.Order]), s.Register("item", mirror[*shoppb.Item]))
			}))
		r := mpreg.NewRequest()
		order := r.Add("order", &shoppb.Order{OrderId: 5, Status: shoppb.Status_STATUS_PAID, Items: []*shoppb.Item{newerItem("a"), newerItem("b")}})
		items := r.Add("item", order.Field("items").Each())
		put := r.Add("order", &shoppb.Order{Receipt: []byte{1}, Gifts: map[int64]*shoppb.Item{3: newerItem("")}}).
			Put("items", items).Put("status", order.Field("status")).Put("store_id", order.Field("order_id")).
			Put("/args/0/gifts/3/sku", order.Field("items", 1, "sku")).Put("/args/0/gifts/4", order.Field("items", 0))
		keywords := r.Add("order", mpreg.Kwargs{"items": order.Field("items")})
		response := must(c.Node(0).Client().With(mpreg.UseCodec(mpregproto.Binary{})).Do(t.Context(), r))
		both := []*shoppb.Item{newerItem("a"), newerItem("b")}
		same(t, &shoppb.Order{
			Receipt: []byte{1}, Status: shoppb.Status_STATUS_PAID, Delivery: &shoppb.Order_StoreId{StoreId: 5},
			Items: both, Gifts: map[int64]*shoppb.Item{3: newerItem("b"), 4: newerItem("a")},
		}, must(mpreg.Get[*shoppb.Order](response, put)))
		same(t, &shoppb.Order{Items: both}, must(mpreg.Get[*shoppb.Order](response, keywords)))
	}
}

// TestBinaryPutOfPlainValues fills message fields with results that are not in the wire format, as a worker's are.
func TestBinaryPutOfPlainValues(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	c.Node(0).Server().MustRegister("order", mirror[*shoppb.Order])
	r := mpreg.NewRequest()
	item := r.Add("echo", map[string]any{"sku": "a"})
	put := r.Add("order", &shoppb.Order{Gifts: map[int64]*shoppb.Item{1: {}}}).
		Put("items", r.Add("echos", item, item)).Put("/args/0/gifts/1", item).
		Put("placed_at", r.Add("echo", "1970-01-01T00:00:05Z")).Put("note", r.Add("echo", true))
	response := must(c.Client().With(mpreg.UseCodec(mpregproto.Binary{})).Do(t.Context(), r))
	same(t, &shoppb.Order{
		Items: []*shoppb.Item{{Sku: "a"}, {Sku: "a"}}, Gifts: map[int64]*shoppb.Item{1: {Sku: "a"}},
		PlacedAt: &timestamppb.Timestamp{Seconds: 5}, Note: structpb.NewBoolValue(true),
	}, must(mpreg.Get[*shoppb.Order](response, put)))
}

func TestPutChecksNestedFields(t *testing.T) {
	type inner struct {
		Name string `json:"name,omitempty"`
	}
	type outer struct {
		List []map[string]any `json:"list"`
	}
	c := mpregtest.NewCluster(t, 1)
	for _, cdc := range allCodecs {
		for place, arg := range map[string]any{
			"/args/0/items/0/sku":   fullOrder(),
			"/args/0/list/0/k/name": outer{[]map[string]any{{"k": &inner{}}}},
			"/kwargs/arg/name":      mpreg.Kwargs{"arg": inner{}},
			"/args/0/k/sku":         map[string]*shoppb.Item{"k": {}},
		} {
			for _, typo := range []string{"", "x"} {
				r := mpreg.NewRequest()
				r.Add("echo", arg).Put(place+typo, r.Add("echo", "a"))
				_, err := c.Client().With(mpreg.UseCodec(cdc)).Do(t.Context(), r)
				if typo == "" && err != nil || typo != "" && (err == nil || !strings.Contains(err.Error(), "has no field")) {
					t.Errorf("Put(%q) in %s: %v", place+typo, cdc.Name(), err)
				}
			}
		}
	}
}

func TestUnknownTypeGoesToAnotherProvider(t *testing.T) {
	const nodes = 6 // more than the attempts of a call
	c := mpregtest.NewCluster(t, nodes, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		if i == nodes-1 {
			return s.Register("f", func(m *shoppb.Item) string { return m.GetSku() })
		}
		return s.Register("f", func(any) string { return "ran" })
	}))
	wire := must(proto.Marshal(&shoppb.Item{Sku: "a"}))
	arg := codec.Raw(mpregproto.Binary{}, append(cborext.AppendMessageHead(nil, "other.Item", len(wire)), wire...))
	client := c.Node(0).Client(mpreg.UseCodec(mpregproto.Binary{}))
	if got, err := mpreg.Call[string](t.Context(), client, "f", arg); got != "a" {
		t.Errorf("got %q, %v; want %q", got, err, "a")
	}
	_, err := client.With(mpreg.OnNode("node-0")).Call(t.Context(), "f", arg)
	if e, _ := errors.AsType[*mpreg.Error](err); e == nil || e.Executed != mpreg.ExecutedNo || !strings.Contains(e.Message, `"other.Item"`) {
		t.Errorf("got %v, want an error that names the type", err)
	}
}

func FuzzBinary(f *testing.F) {
	for _, m := range samples() {
		f.Add(must(mpregproto.Binary{}.Append(nil, m)))
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		for _, dst := range []any{new(shoppb.Order), new([]*typepb.Type), new(structpb.Value), new(any)} {
			_ = mpregproto.Binary{}.Decode(data, dst)
		}
		v := codec.Raw(mpregproto.Binary{}, data)
		v.Get("items", "0")
		_, _ = v.In(codec.CBOR{})
		_, _ = v.In(codec.JSON{})
	})
}
