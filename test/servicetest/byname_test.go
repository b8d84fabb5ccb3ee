package servicetest

import (
	"context"
	"errors"
	"iter"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

type object = map[string]any

func calls[T any](want T, problem, fn string, args ...any) graphCase {
	return func(t *testing.T, c *mpreg.Client) {
		t.Helper()
		got, err := mpreg.Call[T](t.Context(), c, fn, args...)
		if problem != "" {
			wantText(t, err, problem)
			return
		}
		wantEqual(t, "the result", []any{got, err}, []any{want, nil})
	}
}

func passOn(next mpreg.Invoker) mpreg.Invoker { return next }

// collect returns the items of a stream before its error.
func collect[T any](stream iter.Seq2[T, error]) (items []T, _ error) {
	for item, err := range stream {
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

func decoded[T any](t *testing.T, v mpreg.Value) (x T) {
	t.Helper()
	testkit.Must(t, v.Decode(&x))
	return x
}

var byNameCases = map[string]graphCase{
	"result":             calls(parcel(1), "", "parcels.Get", 1),
	"result as a map":    calls(object{"id": int64(1), "grams": int64(100), "Secret": "s", "stage": "shipped"}, "", "parcels.Get", 1),
	"argument":           calls(Quote{Cents: 1111}, "", "rates.Quote", parcel(1)),
	"pointer":            calls(Quote{Cents: 1111}, "", "rates.Quote", new(parcel(1))),
	"keyword":            calls(Quote{Cents: 1111}, "", "rates.Quote", mpreg.Kwargs{"parcel": parcel(1)}),
	"keywords of fields": calls(Quote{Cents: 1020}, "", "rates.Quote", mpreg.Kwargs{"id": 1, "Secret": "ab"}),
	"enum":               calls(Delivered, "", "rates.Next", Shipped),
	"name of a member":   calls("delivered", "", "rates.Next", "shipped"),
	"variadic":           calls(303, "", "rates.Weigh", parcel(1), parcel(2)),
	"variadic, none":     calls(0, "", "rates.Weigh"),
	"variadic, a list":   calls(0, "args[0]", "rates.Weigh", []Parcel{parcel(1)}),
	"a newer field":      calls(101, "", "rates.Weigh", object{"id": 1, "grams": 100, "Secret": "", "stage": "packed", "new": 1}),
	"a renamed field":    calls(0, `"weight"`, "rates.Weigh", object{"id": 1, "weight": 100, "Secret": "", "stage": "packed"}),
	"wrong type":         calls(0, "as servicetest.Parcel:", "rates.Quote", "text"),
	"changed argument":   calls(Member{ID: 7, PasswordHash: hash}, "", "library.Join", new(Member)),
	"fan-out":            gives([]Parcel{parcel(1), parcel(1)}, func(r *request) *command { return r.Add("parcels.Get", 1).AtEach("shard=*").RequireShards(1) }),
	"graph":              gives(Quote{Cents: 1111}, func(r *request) *command { return r.Add("rates.Quote", r.Add("parcels.Get", 1)) }),
	"literal":            gives(Quote{Cents: 1111}, func(r *request) *command { return r.Add("rates.Quote", parcel(1)) }),
	"intercepted": func(t *testing.T, c *mpreg.Client) {
		calls(parcel(1), "", "parcels.Get", 1)(t, c.With(mpreg.Intercept(passOn)))
	},
	"Value": func(t *testing.T, c *mpreg.Client) {
		v, err := c.Call(t.Context(), "parcels.Get", 1)
		testkit.Must(t, err)
		wantEqual(t, "the parcel", decoded[Parcel](t, v), parcel(1))
		calls(Quote{Cents: 1111}, "", "rates.Quote", v)(t, c)
	},
	"Values of a stream": func(t *testing.T, c *mpreg.Client) {
		items, err := collect(c.Stream(t.Context(), "parcels.Watch"))
		testkit.Must(t, err)
		wantEqual(t, "the parcel", decoded[Parcel](t, items[1]), parcel(2))
	},
	"Values of a response": func(t *testing.T, c *mpreg.Client) {
		r := mpreg.NewRequest()
		ParcelsGet.Add(r, 1).Named("parcel")
		response, err := c.Do(t.Context(), r)
		testkit.Must(t, err)
		wantEqual(t, "the parcel", decoded[Parcel](t, response.Results["parcel"]), parcel(1))
	},
	"Stream": func(t *testing.T, c *mpreg.Client) {
		own := mpreg.Def[func(context.Context) iter.Seq2[Parcel, error]]("parcels.Watch")
		for _, stream := range []iter.Seq2[Parcel, error]{mpreg.Stream[Parcel](t.Context(), c, "parcels.Watch"), own.Bind(c)(t.Context())} {
			items, err := collect(stream)
			wantEqual(t, "the items", []any{items, err}, []any{[]Parcel{parcel(1), parcel(2)}, nil})
		}
	},
	"input stream": func(t *testing.T, c *mpreg.Client) {
		calls(1, "", "library.Count", membersOf(nil, Member{PasswordHash: hash}, Member{}))(t, c)
	},
	"CallAll": func(t *testing.T, c *mpreg.Client) {
		var got []any
		for reply, err := range mpreg.CallAll[Parcel](t.Context(), c, "parcels.Get", 1) {
			got = append(got, reply.Value, err)
		}
		for reply, err := range mpreg.CallAll[Quote](t.Context(), c, "rates.Quote", parcel(1)) {
			got = append(got, reply.Value.Cents, err)
		}
		wantEqual(t, "the replies", got, []any{parcel(1), nil, parcel(1), nil, 1111, nil, 1111, nil})
	},
	"Bind": func(t *testing.T, c *mpreg.Client) {
		var get func(context.Context, int) (Parcel, error)
		testkit.Must(t, mpreg.Bind(c, "parcels.Get", &get))
		p, err := get(t.Context(), 1)
		wantEqual(t, "a stub", []any{p, err}, []any{parcel(1), nil})
		grams, err := RatesWeigh.Bind(c)(t.Context(), parcel(1), parcel(2))
		wantEqual(t, "a definition", []any{grams, err}, []any{303, nil})
	},
	"a definition with other types": func(t *testing.T, c *mpreg.Client) {
		quote, err := mpreg.Def[func(context.Context, *Parcel) (Quote, error)]("rates.Quote").Bind(c)(t.Context(), new(parcel(1)))
		if err == nil && quote.Cents != 1111 {
			t.Errorf("got %d cents, so the hidden field was dropped", quote.Cents)
		}
	},
}

// TestCallsByName checks that a call by name sends and gets what the generated client does.
func TestCallsByName(t *testing.T) {
	for name, test := range byNameCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3)
				for i := range 2 {
					testkit.Must(t, errors.Join(registerDepot(i, c.Node(i).Server()), registerLibrary(c.Node(i).Server())))
				}
				c.WaitConverged()
				for _, client := range []*mpreg.Client{c.Node(2).Client(), c.Node(0).Server().Client()} {
					test(t, client)
					test(t, client.With(mpreg.UseCodec(codec.CBOR{})))
				}
			})
		})
	}
}

func TestSchemasHaveSentFields(t *testing.T) {
	inBothLayouts(t, func(s *mpreg.Server) error { return registerDepot(0, s) }, func(ctx context.Context, t *testing.T) {
		client := mpreg.FromContext(ctx)
		describe := func(name string) mpreg.Description {
			list, err := mpreg.Call[[]mpreg.Description](ctx, client, "mpreg.describe", name)
			testkit.Must(t, err)
			return list[0]
		}
		has := func(schema []byte) bool { return strings.Contains(string(schema), `"Secret"`) }
		wantEqual(t, "which schemas have the field",
			[]bool{has(describe("parcels.Get").Result), has(describe("parcels.Watch").Result), has(describe("parcel").Result)}, []bool{true, true, false})
		testkit.Must(t, errors.Join(ParcelsGet.Check(ctx, client), RatesQuote.Check(ctx, client), RatesWeigh.Check(ctx, client)))

		type otherParcel struct {
			Secret int `json:"Secret"`
		}
		wantText(t, mpreg.Def[func(context.Context, int) (otherParcel, error)]("parcels.Get").Check(ctx, client), "Secret")
	})
}
