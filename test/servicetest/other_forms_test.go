package servicetest

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// No code in this program declares these definitions, as with a caller that lacks the generated code, or has that of an earlier
// release.
const (
	undeclaredGet   mpreg.Def[func(context.Context, int) (ParcelsGetOutput, error)]                 = "undeclared.Get"
	undeclaredOffer mpreg.Def[func(context.Context, int) (RatesOfferOutput, error)]                 = "undeclared.Offer"
	undeclaredWeigh mpreg.Def[func(context.Context, []RatesParcelMirror) (RatesWeighOutput, error)] = "undeclared.Weigh"
)

// A reply has the form of an output, but belongs to a plain function.
type reply struct {
	Result cents `json:"result"`
}

type cents struct {
	Cents int `json:"cents"`
}

// A weighed has the fields of a [Parcel] that are the same in its mirror, and one that is not.
type weighed struct {
	Entity

	Grams int `json:"grams"`
}

type optionalCents struct {
	Cents int `json:"cents,omitempty"`
}

func registerOtherForms(i int, s *mpreg.Server) error {
	locs := []string{fmt.Sprint("shard=", i)}
	return errors.Join(
		registerDepot(i, s),
		exact.Register(undeclaredGet, s, depot(i).Get, locs), exact.Register(undeclaredOffer, s, depot(i).Offer, locs),
		exact.Register(undeclaredWeigh, s, depot(i).Weigh, locs),
		s.Register("reply", func() reply { return reply{cents{5}} }, locs...),
		s.Register("replyTo", func(any) reply { return reply{cents{5}} }, locs...),
		s.Register(string(GuideShow), func(id int) Show { return Show{Entity: Entity{id}} }),
		s.Register(string(GuideBook), func(order object) object { return order }),
		s.Register("same", func(v mpreg.Value) mpreg.Value { return v }, locs...),
		s.Register("cents", func(list []cents) int { return list[0].Cents + 10*list[len(list)-1].Cents }, locs...),
		s.Register("id", func(w weighed) int { return w.ID }, locs...),
		s.Register("nested", func(in struct{ Quote cents }) int { return in.Quote.Cents }, locs...),
	)
}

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

const (
	isOutput   = "is the output of an exact function"
	isMirror   = `has the embedded struct "Entity" as an object`
	isPromoted = `has keys such as "id", which an exact function takes within the object "Entity"`
)

func passOn(next mpreg.Invoker) mpreg.Invoker { return next }

type object = map[string]any

func untypedOffers(r *request) *command {
	return r.Add("undeclared.Offer", 0).AtEach("shard=0", "shard=1")
}

var otherFormCases = map[string]graphCase{
	"outputs to Get":            fails[[]cents](isOutput, untypedOffers),
	"outputs of an old Def":     fails[[]cents](isOutput, func(r *request) *command { return undeclaredOffer.Add(r, 0).AtEach("shard=0") }),
	"outputs to a plain merge":  fails[int](isOutput, func(r *request) *command { return r.Add("cents", untypedOffers(r)) }),
	"outputs to an exact merge": fails[int](isOutput, func(r *request) *command { return undeclaredWeigh.Add(r, r.Add("undeclared.Get", 1).AtEach("shard=*")) }),
	"leased outputs": fails[int](isOutput, func(r *request) *command {
		return r.Add("cents", r.Add("undeclared.Offer", 5000).AtEach("shard=1")).At("shard=0")
	}),
	"output in a chain": fails[int](isOutput, func(r *request) *command {
		return r.Add("nested", object{"Quote": r.Add("undeclared.Offer", 0).At("shard=1")}).At("shard=1")
	}),
	"output after a chain": fails[int](isOutput, func(r *request) *command {
		offer := r.Add("undeclared.Offer", r.Add("same", 0).At("shard=1")).At("shard=1")
		return r.Add("nested", mpreg.Kwargs{"Quote": offer}).At("shard=0")
	}),
	"output into a chain": fails[int](isOutput, func(r *request) *command {
		return r.Add("same", r.Add("nested", object{"Quote": r.Add("undeclared.Offer", 0).At("shard=0")}).At("shard=1")).At("shard=1")
	}),
	"output to optional fields":  calls(optionalCents{}, isOutput, "undeclared.Offer", 0),
	"outputs as a literal":       calls(0, isOutput, "undeclared.Weigh", []object{{"result": object{"grams": 1}}}),
	"mirror to Call":             calls(struct{ Result weighed }{}, isMirror, "undeclared.Get", 1),
	"mirror to a plain function": fails[int](isMirror, func(r *request) *command { return r.Add("id", r.Add("undeclared.Get", 1).Field("result")) }),
	"public JSON as a literal":   calls(0, isPromoted, string(RatesQuote), weighed{Entity{1}, 2}),
	"public JSON in a list":      calls(0, isPromoted, string(RatesWeigh), []weighed{{Entity{1}, 2}}),
	"public JSON of a result":    fails[Quote](isPromoted, func(r *request) *command { return RatesQuote.Add(r, r.Add("echo", object{"grams": 1, "id": 2})) }),
	"no mirror in the error":     calls(0, "as servicetest.Parcel:", string(RatesQuote), "text"),

	"results of a fan-out": gives(21, func(r *request) *command { return r.Add("cents", untypedOffers(r).Field("result")) }),
	"fields of a fan-out":  gives([]int{1, 2}, func(r *request) *command { return r.Add("echo", untypedOffers(r).Field("result", "cents")) }),
	"fields of a plain fan-out": gives([]int{5, 5}, func(r *request) *command {
		return r.Add("echo", r.Add("reply").AtEach("shard=*").Field("result", "cents"))
	}),
	"each result of a fan-out": gives([]int{2, 4}, func(r *request) *command {
		return r.Add("double", untypedOffers(r).Field("result").Each().Field("cents"))
	}),
	"declared, Get": gives([]Parcel{parcel(1), parcel(1)}, func(r *request) *command { return r.Add(string(ParcelsGet), 1).AtEach("shard=*") }),
	"fallback without result": fails[int](`whose fallback has no such key`, func(r *request) *command {
		return r.Add("cents", untypedOffers(r).Optional(0, cents{5}).Field("result"))
	}),
	"fallback with a result": gives(51, func(r *request) *command {
		offers := r.Add("undeclared.Offer", 0).AtEach("shard=0", "shard=9").Optional(0, reply{cents{5}})
		return r.Add("cents", offers.Field("result"))
	}),
	"declared, Call": calls(parcel(1), "", string(ParcelsGet), 1),
	"declared, intercepted": func(t *testing.T, c *mpreg.Client) {
		calls(parcel(1), "", string(ParcelsGet), 1)(t, c.With(mpreg.Intercept(passOn)))
	},
	"declared, Stream": func(t *testing.T, c *mpreg.Client) {
		var got []any
		for p, err := range mpreg.Stream[Parcel](t.Context(), c, string(ParcelsWatch)) {
			got = append(got, p, err)
		}
		wantEqual(t, "the items", got, []any{parcel(1), nil, parcel(2), nil})
	},
	"a newer caller's field": calls(101, "", string(RatesWeigh), []object{{"Entity": object{"id": 1}, "id": 5, "grams": 100}}),
	"an unknown key":         calls(0, "", string(RatesSum), []object{{"other": object{"cents": 1}}}),

	"public JSON without an ID":           calls(2, "", string(RatesWeigh), []weighed{{Grams: 2}}),
	"mirror without an ID":                calls(struct{ Result weighed }{}, "", "undeclared.Get", 0),
	"ignored output":                      calls(struct{}{}, "", "undeclared.Offer", 0),
	"a newer caller's field named result": calls(0, "", string(RatesWeigh), []object{{"result": object{"new": 1}}}),
	"intercepted": func(t *testing.T, c *mpreg.Client) {
		calls(struct{ Result weighed }{}, isMirror, "undeclared.Get", 1)(t, c.With(mpreg.Intercept(passOn)))
	},
	"a definition of another stream": func(t *testing.T, c *mpreg.Client) {
		var got []any
		for p, err := range mpreg.Def[func(context.Context) iter.Seq2[Parcel, error]](ParcelsWatch).Bind(c)(t.Context()) {
			got = append(got, p, err)
		}
		wantEqual(t, "the items", got, []any{parcel(1), nil, parcel(2), nil})
	},

	"plain: after an exact call": gives(0, func(r *request) *command {
		return r.Add("cents", r.Add("reply").AtEach("shard=*").After(r.Add("undeclared.Get", 1)))
	}),
	"plain: Get beside an exact call": gives([]cents{{}, {}}, func(r *request) *command {
		return r.Add("reply").AtEach("shard=*").After(r.Add("undeclared.Get", 1))
	}),
	"plain: end of a chain": gives(optionalCents{}, func(r *request) *command {
		return r.Add("replyTo", r.Add("undeclared.Get", 1).At("shard=1")).At("shard=1")
	}),
	"plain: a mock with a declared name": gives(Show{Entity: Entity{4}}, func(r *request) *command { return r.Add(string(GuideShow), 4) }),
	"plain: a mock gets no hidden field": calls(object{"show_id": int64(1)}, "", string(GuideBook), Order{Show: 1, Seats: 2}),
	"plain: result as an argument":       calls(0, "", "cents", []reply{{cents{1}}}),
	"plain: result passed on":            gives(0, func(r *request) *command { return r.Add("cents", r.Add("reply").AtEach("shard=*")) }),
	"plain: result to Get":               gives([]cents{{}, {}}, func(r *request) *command { return r.Add("reply").AtEach("shard=*") }),
	"plain: result to Call":              calls(optionalCents{}, "", "reply"),
	"plain: embedded as an object":       calls(0, "", "id", object{"Entity": object{"id": 1}, "grams": 1}),
}

// TestValuesInTheOtherForm checks that callers without the method's types get the value or an error, and never zeros. The cases
// of plain functions have the same values, which those have always accepted.
func TestValuesInTheOtherForm(t *testing.T) {
	small := mpregtest.Config(func(_ int, c *mpreg.Config) { c.KeepBytes = 1000 })
	for name, test := range otherFormCases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, small)
				for i := range 2 {
					testkit.Must(t, registerOtherForms(i, c.Node(i).Server()))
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
