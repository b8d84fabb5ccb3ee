package graphtest

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
)

// TestRandomTypedGraphs draws graphs whose types fit, which must run. It then draws each again with a mistake at one of the
// places where one is possible, and nothing may run.
func TestRandomTypedGraphs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, calls := boxOffice(t)
		for seed := range uint64(500) {
			client := client.With(mpreg.UseCodec([]codec.Codec{codec.JSON{}, codec.CBOR{}}[seed%2]))
			good := drawTyped(seed, 0)
			if _, err := client.Do(t.Context(), good.request); err != nil {
				t.Fatalf("seed %d: got %v, want success", seed, err)
			}
			calls.Store(0)
			bad := drawTyped(seed, 1+good.IntN(good.places))
			if _, err := client.Do(t.Context(), bad.request); !errors.Is(err, mpreg.InvalidArgument) || calls.Load() > 0 {
				t.Fatalf("seed %d, mistake %d: got %v after %d calls, want invalid_argument and no call", seed, bad.mistakeAt, err, calls.Load())
			}
		}
	})
}

// A kind is one of the types of the box office. No two are assignable to each other.
type kind int

const (
	anInt kind = iota
	aShowID
	aShow
	aBooking
	ints
	bookings
	kinds
)

// A typedGenerator builds a request from the top: for each parameter, it draws something that yields its kind.
type typedGenerator struct {
	*rand.Rand
	request   *mpreg.Request
	places    int // at which a mistake was possible so far
	mistakeAt int // counted from 1; 0 for none
}

func drawTyped(seed uint64, mistakeAt int) *typedGenerator {
	g := &typedGenerator{Rand: rand.New(rand.NewPCG(seed, 0)), request: mpreg.NewRequest(), mistakeAt: mistakeAt}
	first := count.Add(g.request, g.source(g.either(aBooking)))
	merge.Add(g.request, g.argument(bookings)).After(first)
	return g
}

func (g *typedGenerator) mistake() bool {
	g.places++
	return g.places == g.mistakeAt
}

// either returns k, or as a mistake another kind.
func (g *typedGenerator) either(k kind) kind {
	if g.mistake() {
		return (k + 1 + kind(g.IntN(int(kinds-1)))) % kinds
	}
	return k
}

func (g *typedGenerator) field(name string) string {
	if g.mistake() {
		return name + "x"
	}
	return name
}

// literal returns a value of kind k, or as a mistake of another. An int could be a constant of any integer type.
func (g *typedGenerator) literal(k kind) any {
	drawn := g.either(k)
	if drawn == anInt && k != anInt {
		return "3"
	}
	return []any{3, showID(3), &show{1}, booking{Show: 1}, []int{1}, []booking{{}}}[drawn]
}

func (g *typedGenerator) argument(k kind) any {
	switch {
	case g.IntN(25) < g.places: // which ends the recursion
		return g.literal(k)
	case k == aShow && g.IntN(2) == 0:
		return map[string]any{g.field("id"): g.argument(aShowID)}
	case k == bookings && g.IntN(3) == 0:
		return []any{g.argument(aBooking), g.argument(aBooking)}
	}
	return g.source(g.either(k))
}

// arguments returns those of a function that is not variadic.
func (g *typedGenerator) arguments(params ...kind) (args []any) {
	for _, k := range params {
		args = append(args, g.argument(k))
	}
	if g.mistake() {
		return append(args, 1)
	}
	return args
}

// source adds commands, and returns a reference of kind k. Its lists are never empty.
func (g *typedGenerator) source(k kind) *mpreg.Ref {
	r := g.request
	ways := [][]func() *mpreg.Ref{
		anInt: {
			func() *mpreg.Ref { return merge.Add(r, g.arguments(bookings)...).Field() },
			func() *mpreg.Ref { return count.Add(r, booking{}).Put("show_id", g.source(g.either(aShowID))).Field() },
			func() *mpreg.Ref { return g.source(aBooking).Field(g.field("id")) },
			func() *mpreg.Ref { return g.source(ints).Field(0) },
		},
		aShowID: {
			func() *mpreg.Ref { return g.source(aBooking).Field(g.field("show_id")) },
			func() *mpreg.Ref { return g.source(aShow).Field(g.field("id")) },
		},
		aShow: {func() *mpreg.Ref {
			return getShow.Add(r, g.arguments(aShowID)...).Optional(0, g.literal(aShow)).Field()
		}},
		aBooking: {
			func() *mpreg.Ref { return book.Add(r, g.arguments(aShowID)...).Field() },
			func() *mpreg.Ref { return g.source(bookings).Field(0) },
		},
		ints: {
			func() *mpreg.Ref { return seatsOf.Add(r, g.arguments(aShow, anInt)...).Field() },
			func() *mpreg.Ref { return count.Add(r, g.source(g.either(bookings)).Each()).Field() },
		},
		bookings: {
			func() *mpreg.Ref { return mine.Add(r, g.arguments()...).Field() },
			func() *mpreg.Ref { return feed.Add(r).Field() },
			func() *mpreg.Ref {
				return book.Add(r, g.arguments(aShowID)...).AtEach("*").Optional(0, g.literal(aBooking)).Field()
			},
			func() *mpreg.Ref { return book.Add(r, g.source(bookings).Each().Field(g.field("show_id"))).Field() },
			func() *mpreg.Ref { return book.Add(r, 3).Key(g.source(ints).Each()).Field() },
		},
	}[k]
	return ways[g.IntN(len(ways))]()
}
