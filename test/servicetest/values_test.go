package servicetest

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestStreamsOfAny(t *testing.T) {
	type items = iter.Seq2[any, error]
	echo := declare[func(context.Context, items) items]("items", "in-;result")
	register := func(s *mpreg.Server) error {
		return echo.Register(s, func(_ context.Context, in items) items { return in }, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		want := []any{"a", nil, int64(1), 1.0, []any{true}}
		var in, out items = func(yield func(any, error) bool) {
			slices.Values(want)(func(x any) bool { return yield(x, nil) })
		}, nil
		testkit.Must(t, echo.Call(ctx, nil, []any{&in}, &out))
		var got []any
		for x, err := range out {
			testkit.Must(t, err)
			got = append(got, x)
		}
		wantEqual(t, "the items", got, want)
	})
}

func TestInvalidTextFailsInEachCodec(t *testing.T) {
	inBothLayouts(t, nil, func(ctx context.Context, t *testing.T) {
		for _, c := range []codec.Codec{codec.CBOR{}, codec.JSON{}} {
			wantText(t, LibraryClient{mpreg.UseCodec(c)}.Join(ctx, &Member{Name: "\xff"}), "UTF-8")
		}
	})
}

// A price keeps the spelling of its number, which CBOR would change.
type price struct{ text *string }

func (p price) MarshalJSON() ([]byte, error) { return []byte(*p.text), nil }

func (p *price) UnmarshalJSON(text []byte) error {
	p.text = new(string(text))
	return nil
}

func TestNumbersOfJSONMethodsKeepTheirSpelling(t *testing.T) {
	type prices = map[string]price
	reprice := declare[func(context.Context, prices) (prices, error)]("reprice", "prices*;")
	first := declare[func(context.Context, []price) (price, error)]("first", "list-;result")
	register := func(s *mpreg.Server) error {
		testkit.Must(t, first.Register(s, func(_ context.Context, list []price) (price, error) { return list[0], nil }, nil))
		return reprice.Register(s, func(_ context.Context, m prices) error {
			m["pen"] = price{new("12.50")}
			return nil
		}, nil)
	}
	inBothLayouts(t, register, func(ctx context.Context, t *testing.T) {
		m, list := prices{}, []price{{new("1.10")}}
		var result price
		testkit.Must(t, reprice.Call(ctx, nil, []any{&m}))
		testkit.Must(t, first.Call(ctx, nil, []any{&list}, &result))
		wantEqual(t, "the prices", []string{*m["pen"].text, *result.text}, []string{"12.50", "1.10"})
	})
}
