package mpreg_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
	"github.com/mpreg/mpreg/mpregtest"
)

// pairRoutes are the ways in which a value is encoded. All but "fallback" encode it again as a result or a stream item.
var pairRoutes = map[string]func(context.Context, *mpreg.Client, any) (mpreg.Value, error){
	"argument":    valuePaths["call"],
	"stream item": valuePaths["stream"],
	"keyword": func(ctx context.Context, c *mpreg.Client, x any) (mpreg.Value, error) {
		return c.Call(ctx, "same", mpreg.Kwargs{"x": x})
	},
	"collected item": func(ctx context.Context, c *mpreg.Client, x any) (mpreg.Value, error) {
		var input iter.Seq[any] = func(yield func(any) bool) { yield(x) }
		list, err := c.Call(ctx, "each", input)
		item, _ := list.Get("0")
		return item, err
	},
	"literal":         graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("same", r.Add("same", x)) }),
	"literal keyword": graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("same", mpreg.Kwargs{"x": x}) }),
	"fallback":        graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("fail").Optional(time.Minute, x) }),
	"literal with Put": graphRoute(func(r *mpreg.Request, x any) *mpreg.Command {
		return r.Add("same", x).Put("Slot", r.Add("echo", 0))
	}),
}

func graphRoute(build func(*mpreg.Request, any) *mpreg.Command) func(context.Context, *mpreg.Client, any) (mpreg.Value, error) {
	return func(ctx context.Context, c *mpreg.Client, x any) (mpreg.Value, error) {
		r := mpreg.NewRequest()
		last := build(r, x)
		response, err := c.Do(ctx, r)
		if err != nil {
			return mpreg.Value{}, err
		}
		return response.Value(last)
	}
}

func TestFieldsDoNotDependOnTheirNeighbours(t *testing.T) {
	handwritten, generated := specimen.Pairs(*valueSeeds)
	t.Run("handwritten", func(t *testing.T) { sendPairs(t, handwritten) })
	t.Run("generated", func(t *testing.T) {
		testkit.Slow(t)
		sendPairs(t, generated)
	})
}

func sendPairs(t *testing.T, pairs []specimen.Pair) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2)
		provider := cluster.Node(0).Server()
		provider.MustRegister("fail", func() error { return mpreg.NotFound })
		clients := map[string]*mpreg.Client{
			"direct":  cluster.Node(0).Client(mpreg.WithCodec(codec.CBOR{})),
			"relayed": cluster.Node(1).Client(mpreg.WithCodec(codec.CBOR{}), mpreg.WithoutDiscovery(), mpreg.WaitForRoute()),
		}
		for _, pair := range pairs {
			registerIdentities(t, provider, reflect.TypeOf(pair.Value()))
			for entry, client := range clients {
				for route, send := range pairRoutes {
					got, err := send(t.Context(), client, pair.Value())
					if err := checkPair(pair, got, err); err != nil {
						t.Errorf("%s, %s, as a %s: %v", pair, entry, route, err)
					}
				}
			}
			provider.Unregister("same")
			provider.Unregister("each")
		}
	})
}

// checkPair checks that both values of a pair have arrived.
func checkPair(pair specimen.Pair, got mpreg.Value, err error) error {
	arrived := reflect.New(reflect.TypeOf(pair.Value()))
	if err := errors.Join(err, got.DecodeResult(arrived.Interface())); err != nil {
		return err
	}
	for i, half := range []specimen.Half{pair.A, pair.B} {
		if field := arrived.Elem().Field(i).Interface(); !reflect.DeepEqual(field, half.Value) {
			return fmt.Errorf("got %#v, want %#v", field, half.Value)
		}
	}
	return nil
}

// A value may have a CBOR tag of its own, which an any cannot hold.
func TestReferenceBesideAnUnknownTag(t *testing.T) {
	type parcel struct {
		Label cbor.Tag
		Count any
	}
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("show", func(p parcel) string { return fmt.Sprint(p) })
		r := mpreg.NewRequest()
		shown := r.Add("show", parcel{cbor.Tag{Number: 999, Content: "x"}, r.Add("echo", 3)})
		response, err := node.Client(mpreg.WithCodec(codec.CBOR{})).Do(t.Context(), r)
		testkit.Must(t, err)
		if got, err := mpreg.Get[string](response, shown); got != "{{999 x} 3}" {
			t.Errorf("got %q and error %v, want {{999 x} 3}", got, err)
		}
	})
}

// A decimal in a literal must not turn the bytes that a node inserts beside it into text.
func TestInsertedResultDoesNotDependOnALiteral(t *testing.T) {
	type invoice struct {
		Total specimen.Verbatim
		Scan  any
		Extra map[string]any
	}
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("kinds", func(in invoice) string {
			return fmt.Sprintf("%s %T %T", in.Total, in.Scan, in.Extra["scan"])
		})
		r := mpreg.NewRequest()
		scan := r.Add("echo", []byte("pdf"))
		type receipt struct {
			Total specimen.Verbatim
			Scan  []byte
		}
		fallback := r.Add("kinds", "no invoice").Optional(time.Minute, receipt{"12.50", []byte("pdf")})
		commands := map[*mpreg.Command]string{
			r.Add("kinds", invoice{Total: "1", Scan: fallback.Field("Scan")}):                                "1 []uint8 <nil>",
			r.Add("kinds", invoice{Total: "12.50", Scan: scan}):                                              "12.50 []uint8 <nil>",
			r.Add("kinds", invoice{Total: "12.50"}).Put("Scan", scan):                                        "12.50 []uint8 <nil>",
			r.Add("kinds", invoice{Total: "12.50", Extra: map[string]any{}}).Put("/args/0/Extra/scan", scan): "12.50 <nil> []uint8",
		}
		response, err := node.Client(mpreg.WithCodec(codec.CBOR{})).Do(t.Context(), r)
		testkit.Must(t, err)
		for command, want := range commands {
			if got, err := mpreg.Get[string](response, command); got != want {
				t.Errorf("got the kinds %q and error %v, want %q", got, err, want)
			}
		}
	})
}

func TestCollectedItemsShareACodec(t *testing.T) {
	type line struct {
		Price specimen.Verbatim
		Note  any
	}
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		registerIdentities(t, node.Server(), reflect.TypeFor[line]())
		client := node.Client(mpreg.WithCodec(codec.CBOR{}))
		for _, sent := range [][]line{
			{{"1.25", "a"}, {"1.50", nil}, {"1.75", "b"}},
			{{"1.50", nil}, {"1.25", []byte{1}}},
			{{"12345678901234567.89", nil}, {"1.25", []byte{1}}},
		} {
			got, err := mpreg.Call[[]line](t.Context(), client, "each", slices.Values(sent))
			if err != nil || !reflect.DeepEqual(got, sent) {
				t.Errorf("got %v and error %v, want %v", got, err, sent)
			}
		}
	})
}

func TestCollectedInterfacesKeepTheirBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := mpregtest.NewCluster(t, 1).Node(0)
		node.Server().MustRegister("mixed", func() iter.Seq2[any, error] {
			return func(yield func(any, error) bool) { _ = yield(specimen.Verbatim("1.50"), nil) && yield([]byte{1}, nil) }
		})
		got, err := mpreg.Call[[]any](t.Context(), node.Client(mpreg.WithCodec(codec.CBOR{})), "mixed")
		if want := []any{1.5, []byte{1}}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %v and error %v, want %v", got, err, want)
		}
	})
}
