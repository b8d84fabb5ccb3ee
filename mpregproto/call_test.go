package mpregproto_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/shoppb"
	"github.com/mpreg/mpreg/mpregtest"
)

// mirror has the signature of a unary gRPC handler.
func mirror[M proto.Message](_ context.Context, m M) (M, error) { return m, nil }

// newShop returns a cluster whose node 0 has the functions, and whose node 1 relays.
func newShop(t *testing.T) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, 2, mpregtest.Setup(func(i int, s *mpreg.Server) (err error) {
		if i > 0 {
			return nil
		}
		for name, fn := range map[string]any{
			"order": mirror[*shoppb.Order], "pay": mirror[*shoppb.Payment], "empty": mirror[*emptypb.Empty],
			"struct": mirror[*structpb.Struct], "time": mirror[*timestamppb.Timestamp],
			"split": func(p *shoppb.Payment) iter.Seq2[*shoppb.Payment, error] {
				return func(yield func(*shoppb.Payment, error) bool) {
					_ = yield(payment(1), nil) && yield(payment(p.GetCents()-1), nil)
				}
			},
			"sum": func(payments iter.Seq2[*shoppb.Payment, error]) (*shoppb.Payment, error) {
				var total int64
				for p, err := range payments {
					if err != nil {
						return nil, err
					}
					total += p.GetCents()
				}
				return payment(total), nil
			},
			"fields": func(id int64, count int, status shoppb.Status, at time.Time, weight *float64) []any {
				return []any{id, count, status.String(), at.Unix(), weight}
			},
		} {
			err = errors.Join(err, s.Register(name, fn))
		}
		return err
	}))
}

func eachClient(t *testing.T, test func(*testing.T, *mpreg.Client)) {
	c := newShop(t)
	t.Run("in process", func(t *testing.T) { test(t, c.Node(0).Server().Client()) })
	for _, cdc := range allCodecs {
		t.Run("direct "+cdc.Name(), func(t *testing.T) { test(t, c.Node(0).Client(mpreg.WithCodec(cdc))) })
		t.Run("relayed "+cdc.Name(), func(t *testing.T) { test(t, c.Node(1).Client(mpreg.WithCodec(cdc))) })
	}
}

func TestCalls(t *testing.T) {
	eachClient(t, func(t *testing.T, c *mpreg.Client) {
		ctx := t.Context()
		same(t, fullOrder(), must(mpreg.Call[*shoppb.Order](ctx, c, "order", fullOrder())))
		same(t, &emptypb.Empty{}, must(mpreg.Call[*emptypb.Empty](ctx, c, "empty")))
		same(t, payment(3), must(mpreg.Call[*shoppb.Payment](ctx, c, "pay", mpreg.Kwargs{"cents": 3})))
		if got := must(mpreg.Call[*shoppb.Payment](ctx, c, "pay", (*shoppb.Payment)(nil))); got == nil || proto.Size(got) > 0 {
			t.Errorf("a nil request came back as %v, want an empty message", got)
		}
		var pay func(context.Context, *shoppb.Payment) (*shoppb.Payment, error)
		testkit.Must(t, mpreg.Bind(c, "pay", &pay))
		same(t, payment(1999), must(pay(ctx, payment(1999))))

		var parts []*shoppb.Payment
		for p, err := range mpreg.Stream[*shoppb.Payment](ctx, c, "split", payment(10)) {
			parts = append(parts, must(p, err))
		}
		same(t, []*shoppb.Payment{payment(1), payment(9)}, parts)
		same(t, parts, must(mpreg.Call[[]*shoppb.Payment](ctx, c, "split", payment(10))))
		same(t, payment(10), must(mpreg.Call[*shoppb.Payment](ctx, c, "sum", slices.Values(parts))))

		if _, err := c.Call(ctx, "order", &shoppb.Order{Items: []*shoppb.Item{{Sku: "\xff"}}}); !errors.Is(err, mpreg.InvalidArgument) {
			t.Errorf("invalid UTF-8: %v", err)
		}
	})
}

func TestGraphs(t *testing.T) {
	eachClient(t, func(t *testing.T, c *mpreg.Client) {
		r := mpreg.NewRequest()
		order := r.Add("order", &shoppb.Order{OrderId: math.MaxInt64, Items: []*shoppb.Item{{}}, PlacedAt: &timestamppb.Timestamp{Seconds: 5}})
		fields := r.Add("fields", order.Field("order_id"), order.Field("items", 0, "unit_count"), order.Field("status"),
			order.Field("placed_at"), order.Field("weight"))
		put := r.Add("pay", payment(0)).Put("cents", order.Field("order_id"))
		member := r.Add("order", &shoppb.Order{}).Put("address", order.Field("status"))
		each := r.Add("pay", r.Add("split", payment(10)).Each())
		sum := r.Add("sum", each)
		response := must(c.Do(t.Context(), r.Return(each)))
		same(t, []any{int64(math.MaxInt64), int64(0), "STATUS_UNSPECIFIED", int64(5), nil}, must(mpreg.Get[[]any](response, fields)))
		same(t, payment(math.MaxInt64), must(mpreg.Get[*shoppb.Payment](response, put)))
		same(t, "STATUS_UNSPECIFIED", must(mpreg.Get[*shoppb.Order](response, member)).GetAddress())
		same(t, []*shoppb.Payment{payment(1), payment(9)}, must(mpreg.Get[[]*shoppb.Payment](response, each)))
		same(t, payment(10), must(mpreg.Get[*shoppb.Payment](response, sum)))

		r = mpreg.NewRequest()
		r.Add("pay", payment(0)).Put("cent", r.Add("echo", 1))
		if _, err := c.Do(t.Context(), r); err == nil || !strings.Contains(err.Error(), `has no field with the JSON name "cent"`) {
			t.Errorf("Put into a missing field: %v", err)
		}
	})
}

func TestHTTP(t *testing.T) {
	handler := newShop(t).Node(1).Server().HTTP()
	do := func(method, path, body string) string {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body)))
		return string(must(io.ReadAll(w.Body)))
	}
	for _, row := range [][3]string{
		{"pay", `{"cents": "5", "currencyCode": "EUR", "future": 1}`, `{"cents":5,"currency_code":"EUR"}`},
		{"pay", `[{"currency_code": "EUR"}]`, `{"cents":0,"currency_code":"EUR"}`},
		{"pay", `{"cent": 5}`, `did you mean \"cents\"?`},
		{"pay", `{"cents": true}`, `field \"cents\" is true, and must be a whole number`},
		{"empty", `{"future": 1}`, `{}`},
		{"struct", `{"a": [true]}`, `{"a":[true]}`},
		{"time", `"2001-02-03T05:05:06+01:00"`, `"2001-02-03T04:05:06Z"`},
	} {
		if got := do(http.MethodPost, "/call/"+row[0], row[1]); !strings.Contains(got, row[2]) {
			t.Errorf("%s %s: got %s, want %s", row[0], row[1], got, row[2])
		}
	}
	if got := do(http.MethodGet, "/openapi.json", ""); !strings.Contains(got, `"currency_code":{"type":["null","string"],"x-protobuf-number":2,"x-protobuf-type":"string"}`) {
		t.Errorf("OpenAPI lacks the fields of Payment: %s", got)
	}
}

func TestSchemas(t *testing.T) {
	var r mpreg.Registry
	r.MustRegister("order", mirror[*shoppb.Order])
	r.MustRegister("file", mirror[*descriptorpb.FileDescriptorProto])
	accepts := func(data json.RawMessage, instance []byte) error {
		var schema jsonschema.Schema
		var value any
		testkit.Must(t, errors.Join(json.Unmarshal(data, &schema), json.Unmarshal(instance, &value)))
		return must(schema.Resolve(nil)).Validate(value)
	}
	for _, m := range samples() {
		name := map[string]string{"Order": "order", "FileDescriptorProto": "file"}[string(m.ProtoReflect().Descriptor().Name())]
		for _, d := range r.Describe(name) {
			data := must(codec.JSON{}.Append(nil, m))
			if !strings.Contains(string(data), "Infinity") {
				testkit.Must(t, errors.Join(accepts(d.Params[0], data), accepts(d.Keywords, data), accepts(d.Result, data)))
			}
		}
	}
	for _, wrong := range []string{`{"status":"PAID"}`, `{"items":[{"unit_count":2147483648}]}`, `{"flags":{"1":""}}`, `{"placed_at":1}`} {
		if accepts(r.Describe("order")[0].Params[0], []byte(wrong)) == nil {
			t.Errorf("the schema accepts %s", wrong)
		}
	}
}

func TestRegisterRejects(t *testing.T) {
	type wrapped struct{ *shoppb.Payment }
	type renamed shoppb.Payment
	for want, fn := range map[string]any{
		"give the embedded field a name": func() []wrapped { return nil },
		"use the message type":           func(*renamed) {},
		"which has no descriptor":        func(*dynamicpb.Message) {},
	} {
		if err := new(mpreg.Registry).Register("f", fn); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
