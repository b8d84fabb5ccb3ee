package mpreg_test

// These tests show a program that does not import package mpregproto.

import (
	"bytes"
	"encoding/gob"
	"errors"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/gofeaturespb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestLossyMessagesNeedTheImport(t *testing.T) {
	const hint = `import _ "github.com/mpreg/mpreg/mpregproto"`
	c := mpregtest.NewCluster(t, 1)
	s := c.Node(0).Server()
	for _, fn := range []any{
		func(*shoppb.Payment) {}, func() *shoppb.Payment { return nil }, func(*shoppb.Order) {},
		func(struct{ All map[string][]*shoppb.Payment }) {},
	} {
		wantErrorText(t, s.Register("f", fn), hint)
	}
	paid := shoppb.Payment_builder{Cents: 1999}.Build()
	extended := new(descriptorpb.FeatureSet)
	proto.SetExtension(extended, gofeaturespb.E_Go, &gofeaturespb.GoFeatures{})
	s.MustRegister("paid", func() any { return paid })
	for _, cdc := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		ctx, client := t.Context(), c.Client(mpreg.WithCodec(cdc))
		for _, arg := range []any{paid, []any{paid}, struct{ P *shoppb.Payment }{paid}, &descriptorpb.FileOptions{Features: extended}} {
			_, err := client.Call(ctx, "echo", arg)
			wantErrorText(t, err, hint)
		}
		_, err := client.Call(ctx, "paid")
		wantErrorText(t, err, hint)

		// What a function with the import returns.
		_, err = mpreg.Call[*shoppb.Payment](ctx, client, "echo", map[string]any{"cents": 1})
		wantErrorText(t, err, hint)
		_, err = mpreg.Call[*shoppb.Order](ctx, client, "echo", map[string]any{"order_id": 1, "address": "x"})
		wantErrorText(t, err, hint)
		_, err = mpreg.Call[*descriptorpb.FeatureSet](ctx, client, "echo", map[string]any{"[pb.go]": map[string]any{}})
		wantErrorText(t, err, hint)
	}
}

func TestPlainMessagesNeedNoImport(t *testing.T) {
	c := mpregtest.NewCluster(t, 1)
	c.Node(0).Server().MustRegister("empty", func(e *emptypb.Empty, _ int) *emptypb.Empty { _ = e.String(); return e })
	c.Node(0).Server().MustRegister("options", func(o *descriptorpb.FileOptions) string { return o.GetGoPackage() })
	order := &shoppb.Order{OrderId: 1 << 60, Status: 1, Items: []*shoppb.Item{{Sku: "a"}}, PlacedAt: &timestamppb.Timestamp{Seconds: 5}}
	for _, cdc := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
		ctx, client := t.Context(), c.Client(mpreg.WithCodec(cdc))
		printed := new(emptypb.Empty)
		_ = printed.String() // sets its unexported fields
		_, err := mpreg.Call[*emptypb.Empty](ctx, client, "empty", printed, 1)
		testkit.Must(t, err)
		if got, err := mpreg.Call[*shoppb.Order](ctx, client, "echo", order); err != nil || !proto.Equal(got, order) {
			t.Errorf("%s: got %v, %v", cdc.Name(), got, err)
		}
		for _, arg := range []any{mpreg.Kwargs{"go_package": "p"}, &descriptorpb.FileOptions{GoPackage: new("p")}} {
			if got, err := mpreg.Call[string](ctx, client, "options", arg); err != nil || got != "p" {
				t.Errorf("%s: got %q, %v; want %q", cdc.Name(), got, err, "p")
			}
		}
	}
	const want = `{"order_id":1152921504606846976,"status":1,"items":[{"sku":"a"}],"placed_at":{"seconds":5},"Delivery":null}`
	if got, err := codec.Encode(codec.JSON{}, order); err != nil || got.String() != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

// binaryCodec encodes messages in protobuf and other values in gob.
type binaryCodec struct{}

func (binaryCodec) Name() string { return "binary" }

func (binaryCodec) Append(dst []byte, v any) ([]byte, error) {
	if m, ok := v.(proto.Message); ok {
		return proto.MarshalOptions{}.MarshalAppend(dst, m)
	}
	out := bytes.NewBuffer(dst)
	err := gob.NewEncoder(out).Encode(v)
	return out.Bytes(), err
}

func (binaryCodec) Decode(data []byte, v any) error {
	p := reflect.ValueOf(v).Elem()
	if !p.Type().Implements(reflect.TypeFor[proto.Message]()) {
		return gob.NewDecoder(bytes.NewReader(data)).Decode(v)
	}
	p.Set(reflect.New(p.Type().Elem()))
	return proto.Unmarshal(data, p.Interface().(proto.Message))
}

// gobOnly has nothing that JSON could encode.
type gobOnly struct{ text string }

func (g gobOnly) GobEncode() ([]byte, error)   { return []byte(g.text), nil }
func (g *gobOnly) GobDecode(data []byte) error { g.text = string(data); return nil }

func TestCustomCodecIsNotHeldToJSON(t *testing.T) {
	type point struct{ X, Y int }
	type field struct {
		Values map[point]complex128
		Done   chan bool // gob skips it
	}
	custom := mpreg.WithCodec(binaryCodec{})
	c := mpregtest.NewCluster(t, 1, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{custom} }))
	ctx, s, client := t.Context(), c.Node(0).Server(), c.Client(custom)
	charge := mpreg.Func(func(o *shoppb.Order, p *shoppb.Payment) *shoppb.Payment {
		p.SetCurrencyCode(o.GetAddress())
		return p
	})
	s.MustRegister("charge", charge)
	s.MustRegister("at", func(f field, g gobOnly) gobOnly {
		return gobOnly{g.text + strings.Repeat("!", int(imag(f.Values[point{1, 2}])))}
	})

	paid, err := mpreg.Call[*shoppb.Payment](ctx, client, "charge",
		&shoppb.Order{Delivery: &shoppb.Order_Address{Address: "EUR"}}, shoppb.Payment_builder{Cents: 7}.Build())
	if err != nil || paid.GetCents() != 7 || paid.GetCurrencyCode() != "EUR" {
		t.Errorf("got %v, %v", paid, err)
	}
	got, err := mpreg.Call[gobOnly](ctx, client, "at", field{Values: map[point]complex128{{1, 2}: 2i}}, gobOnly{"a"})
	if err != nil || got.text != "a!!" {
		t.Errorf("got %v, %v; want text %q", got, err, "a!!")
	}
	if d := s.Describe("at"); len(d) != 1 || len(d[0].Params) != 2 {
		t.Errorf("described as %v", d)
	}
	if _, err := c.Client().Call(ctx, "charge", map[string]any{}, map[string]any{"cents": 7}); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("a caller with JSON: %v", err)
	}
	wantErrorText(t, s.Register("f", func(chan int) {}), "unsupported type chan int")
	wantErrorText(t, new(mpreg.Registry).Register("charge", charge), "would lose data")
}

func TestReferenceIntoUnknownCodec(t *testing.T) {
	custom := mpreg.WithCodec(binaryCodec{})
	c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(i int) []mpreg.ServerOption { return []mpreg.ServerOption{custom}[:1-i] }),
		mpregtest.Setup(func(i int, s *mpreg.Server) error {
			if i > 0 {
				return nil
			}
			return s.Register("item", func() *shoppb.Item { return &shoppb.Item{Sku: "a"} })
		}))
	for name, use := range map[string]func(*mpreg.Request, *mpreg.Command){
		"field":      func(r *mpreg.Request, item *mpreg.Command) { r.Add("echo", item.Field("sku")) },
		"two fields": func(r *mpreg.Request, item *mpreg.Command) { r.Add("echos", item.Field("sku"), item.Field("sku")) },
		"key":        func(r *mpreg.Request, item *mpreg.Command) { r.Add("item").Key(item.Field("sku")) },
		"each":       func(r *mpreg.Request, item *mpreg.Command) { r.Add("echo", item.Each()) },
	} {
		t.Run(name, func(t *testing.T) {
			r := mpreg.NewRequest()
			use(r, r.Add("item"))
			_, err := c.Node(1).Client(custom).Do(t.Context(), r)
			wantErrorText(t, err, `unknown codec "binary"`)
		})
	}
}

// TestCallFindsOnlyProviderWithCodec has more providers without the codec than a call has attempts.
func TestCallFindsOnlyProviderWithCodec(t *testing.T) {
	const entry, last = 0, 7
	synctest.Test(t, func(t *testing.T) {
		custom := mpreg.WithCodec(binaryCodec{})
		c := mpregtest.NewCluster(t, last+1,
			mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				if i == entry || i == last {
					return []mpreg.ServerOption{custom}
				}
				return nil
			}),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == entry {
					return nil
				}
				return s.Register("where", func(int) int { return i })
			}))
		client := c.Node(entry).Client(custom)
		for key := range 20 {
			if got, err := mpreg.Call[int](t.Context(), client.With(mpreg.Key(key)), "where", 1); got != last || err != nil {
				t.Errorf("key %d: got node %d and %v, want node %d", key, got, err, last)
			}
		}
	})
}
