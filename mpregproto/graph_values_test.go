package mpregproto_test

import (
	"context"
	"encoding/json"
	"iter"
	"math"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
	"github.com/mpreg/mpreg/mpregproto"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests cover CBOR too. They cannot be in test/api, which must not import this package.

// graphRoute returns a function that sends a value through a call graph, and returns the result of the last command.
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

// A pricedPhoto has a part that CBOR would change, beside parts that JSON would change for a receiver without types.
type pricedPhoto struct {
	Price specimen.Verbatim
	Photo []byte
	Added time.Time
}

// inCBORCodecs runs a test with a client for each codec that is based on CBOR. The node has the function "same", which
// returns its argument as it has arrived.
func inCBORCodecs(t *testing.T, test func(t *testing.T, s *mpreg.Server, c *mpreg.Client)) {
	for _, c := range []codec.Codec{codec.CBOR{}, mpregproto.Binary{}} {
		t.Run(c.Name(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := mpregtest.NewCluster(t, 1).Node(0)
				node.Server().MustRegister("same", func(v mpreg.Value) mpreg.Value { return v })
				test(t, node.Server(), node.Client(mpreg.WithCodec(c)))
			})
		})
	}
}

func TestDecimalDoesNotChangeItsNeighborsInAGraph(t *testing.T) {
	sent := pricedPhoto{"12.50", []byte("jpeg"), time.Unix(1e9, 0).UTC()}
	untyped := map[string]any{"Price": 12.5, "Photo": sent.Photo, "Added": sent.Added}
	collected := func(position string) func(context.Context, *mpreg.Client, any) (mpreg.Value, error) {
		return func(ctx context.Context, c *mpreg.Client, _ any) (mpreg.Value, error) {
			list, err := c.Call(ctx, "photos")
			item, _ := list.Get(position)
			return item, err
		}
	}
	routes := map[string]func(context.Context, *mpreg.Client, any) (mpreg.Value, error){
		"literal":              graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("same", x) }),
		"echo":                 graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("same", r.Add("echo", x)) }),
		"fallback":             graphRoute(func(r *mpreg.Request, x any) *mpreg.Command { return r.Add("missing").Optional(0, x) }),
		"first collected item": collected("0"),
		"last collected item":  collected("2"),
	}
	inCBORCodecs(t, func(t *testing.T, s *mpreg.Server, client *mpreg.Client) {
		s.MustRegister("photos", func() iter.Seq2[pricedPhoto, error] {
			return func(yield func(pricedPhoto, error) bool) {
				_ = yield(sent, nil) && yield(pricedPhoto{Price: "1.25"}, nil) && yield(sent, nil)
			}
		})
		for route, send := range routes {
			v, err := send(t.Context(), client, sent)
			testkit.Must(t, err)
			var typed pricedPhoto
			if err := v.Decode(&typed); err != nil || !reflect.DeepEqual(typed, sent) {
				t.Errorf("%s: got %v and error %v, want %v", route, typed, err, sent)
			}
			if got, err := v.Any(); err != nil || !reflect.DeepEqual(got, untyped) {
				t.Errorf("%s: an any got %v and error %v, want %v", route, got, err, untyped)
			}
		}
	})
}

func TestPutDoesNotDependOnADecimal(t *testing.T) {
	type offer struct {
		Price  specimen.Verbatim
		Rating float64
		Photo  []byte
	}
	put := func(field string) func(context.Context, *mpreg.Client, any) (mpreg.Value, error) {
		return graphRoute(func(r *mpreg.Request, x any) *mpreg.Command {
			return r.Add("same", offer{Price: "12.50", Rating: 0.5}).Put(field, r.Add("echo", x))
		})
	}
	inCBORCodecs(t, func(t *testing.T, _ *mpreg.Server, client *mpreg.Client) {
		v, err := put("Rating")(t.Context(), client, math.NaN())
		testkit.Must(t, err)
		var typed offer
		if err := v.Decode(&typed); err != nil || typed.Price != "12.50" || !math.IsNaN(typed.Rating) {
			t.Errorf("got %v and error %v, want 12.50 and NaN", typed, err)
		}
		v, err = put("Photo")(t.Context(), client, []byte("jpeg"))
		testkit.Must(t, err)
		var untyped map[string]any
		if err := v.Decode(&untyped); err != nil || !reflect.DeepEqual(untyped["Photo"], []byte("jpeg")) {
			t.Errorf("got %#v and error %v, want the photo as bytes", untyped, err)
		}
	})
}

func TestCollectedListKeepsItsCodecAndDigits(t *testing.T) {
	type line struct {
		Price specimen.Verbatim
		Scan  []byte
	}
	inCBORCodecs(t, func(t *testing.T, s *mpreg.Server, client *mpreg.Client) {
		s.MustRegister("each", func(lines iter.Seq2[line, error]) iter.Seq2[line, error] { return lines })
		for _, sent := range [][]line{
			{{"1.25", nil}, {"1.50", nil}},
			{{"1.25", []byte{1}}, {"1.50", nil}},
			{{"1.5E+3", nil}, {"1.25", []byte{1}}},
		} {
			v, err := client.Call(t.Context(), "each", slices.Values(sent))
			testkit.Must(t, err)
			var got []line
			if err := v.Decode(&got); err != nil || !reflect.DeepEqual(got, sent) || v.Codec() == (codec.JSON{}) {
				t.Errorf("got %v in %s and error %v, want %v in the client's codec", got, v.Codec().Name(), err, sent)
			}
		}
	})
}

func TestInsertedResultKeepsItsDigitsAndOrder(t *testing.T) {
	fanOut := func(r *mpreg.Request, text any) *mpreg.Command {
		return r.Add("parse", r.Add("echo", []any{text}).Each())
	}
	routes := []struct {
		name  string
		path  []string
		build func(r *mpreg.Request, text any) *mpreg.Command
	}{
		{"fan-out", []string{"0"}, fanOut},
		{"fan-out as an argument", []string{"0"}, func(r *mpreg.Request, text any) *mpreg.Command { return r.Add("same", fanOut(r, text)) }},
		{"echo", nil, func(r *mpreg.Request, text any) *mpreg.Command { return r.Add("echo", r.Add("parse", text)) }},
		{"reference in a list", []string{"1"}, func(r *mpreg.Request, text any) *mpreg.Command {
			return r.Add("same", []any{[]byte{1}, r.Add("parse", text)})
		}},
		{"Put", []string{"X"}, func(r *mpreg.Request, text any) *mpreg.Command {
			return r.Add("same", map[string]any{}).Put("X", r.Add("parse", text))
		}},
	}
	inCBORCodecs(t, func(t *testing.T, s *mpreg.Server, client *mpreg.Client) {
		s.MustRegister("parse", func(text string) specimen.Verbatim { return specimen.Verbatim(text) })
		for _, route := range routes {
			for _, text := range []string{"12.55", "12.50", "1.123456789012345678", `{"z":1,"a":2.50}`} {
				v, err := graphRoute(route.build)(t.Context(), client, text)
				part, _ := v.Get(route.path...)
				if err != nil || part.String() != text {
					t.Errorf("%s: got %s and error %v, want %s", route.name, part, err, text)
				}
			}
		}
	})
}

// A large result stays on its node, so the list of such a fan-out is put together from parts.
func TestListOfStoredResultsKeepsItsDigits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := mpregtest.NewCluster(t, 2)
		provider := cluster.Node(1).Server()
		provider.MustRegister("photo", func(size int) pricedPhoto { return pricedPhoto{Price: "12.50", Photo: make([]byte, size)} })
		provider.MustRegister("prices", func(photos []pricedPhoto) string { return string(photos[0].Price + " " + photos[1].Price) })
		cluster.WaitConverged()
		client := cluster.Node(0).Client(mpreg.WithCodec(codec.CBOR{}), mpreg.WithoutDiscovery())
		v, err := graphRoute(func(r *mpreg.Request, sizes any) *mpreg.Command {
			return r.Add("prices", r.Add("photo", r.Add("echo", sizes).Each()))
		})(t.Context(), client, []int{1, 1 << 20})
		if want := `"12.50 12.50"`; err != nil || v.String() != want {
			t.Errorf("got %s and error %v, want %s", v, err, want)
		}
	})
}

func TestCollectedItemKeepsItsBytesBesideAJSONNumber(t *testing.T) {
	type line struct {
		Count json.Number
		Price specimen.Verbatim
		Scan  []byte
	}
	sent := line{"3", "12.50", []byte("jpeg")}
	inCBORCodecs(t, func(t *testing.T, s *mpreg.Server, client *mpreg.Client) {
		s.MustRegister("lines", func() iter.Seq2[line, error] {
			return func(yield func(line, error) bool) { yield(sent, nil) }
		})
		got, err := mpreg.Call[[]map[string]any](t.Context(), client, "lines")
		if err != nil || len(got) != 1 || !reflect.DeepEqual(got[0]["Scan"], sent.Scan) {
			t.Errorf("got %#v and error %v, want the scan as bytes", got, err)
		}
	})
}
