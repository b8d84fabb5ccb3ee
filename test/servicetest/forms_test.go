package servicetest

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregtest"
)

type forms struct{}

func (forms) Echo(_ context.Context, form Form) (Form, error) { return form, nil }

func (forms) Split(_ context.Context, form *Form) (Weight, Stage, error) {
	form.Serial++
	return form.Weight, Shipped, nil
}

func (forms) Adopt(_ context.Context, stage Stage, pet Pet, owner Owner) (Pet, error) {
	pet.Owner.ID += owner.ID + 100*int(stage)
	return pet, nil
}

func (forms) Label(_ context.Context, labels *map[string]any, pet Pet) (string, error) {
	return fmt.Sprint(*labels, pet.ID, pet.Owner.ID), nil
}

func (forms) Index(_ context.Context, pets map[string]Pets) (map[string]Pets, error) {
	return pets, nil
}
func (forms) Tags(context.Context) (Tags, error)                 { return Tags{"a": "b"}, nil }
func (forms) Chain(_ context.Context, link *Link) (*Link, error) { return &Link{[]*Link{link}}, nil }
func (forms) Ping(context.Context, int) error                    { return nil }

const (
	plainLink   mpreg.Def[func(context.Context, *Link) (*Link, error)]   = "echo"
	plainPet    mpreg.Def[func(context.Context) (Pet, error)]            = "pet"
	plainKey    mpreg.Def[func(context.Context, Cached) (string, error)] = "key"
	plainSerial mpreg.Def[func(context.Context, int64) (int64, error)]   = "serial"
	plainWeight mpreg.Def[func(context.Context) (Weight, error)]         = "weight"
)

func registerForms(i int, s *mpreg.Server) error {
	return errors.Join(
		RegisterForms(s, forms{}), registerDepot(i, s),
		plainWeight.Register(s, func(context.Context) (Weight, error) { return Weight{1500}, nil }, nil),
		plainKey.Register(s, func(_ context.Context, c Cached) (string, error) { return c.Key, nil }, nil),
		plainSerial.Register(s, func(_ context.Context, n int64) (int64, error) { return n, nil }, nil),
	)
}

func someForm() Form {
	return Form{Weight: Weight{1500}, Limits: &map[string]int{"a": 4}, Serial: 7, Hints: object{"n": int64(3)}, Local: Cached{Key: "k"}}
}

func echoed(r *request, path ...any) *mpreg.Ref { return FormsEcho.Add(r, someForm()).Field(path...) }

type otherPets []Pet

func somePets() map[string][]Pet { return map[string][]Pet{"a": {{Entity: Entity{1}}}} }

type splitResults struct {
	Result Weight
	Stage  Stage `json:"result2"`
}

var formCases = map[string]graphCase{
	"entry behind a pointer": gives(8, func(r *request) *command { return plainDouble.Add(r, echoed(r, "limits", "a")) }),
	"part of an any":         gives(6, func(r *request) *command { return plainDouble.Add(r, echoed(r, "hints", "n")) }),
	"local field to plain":   gives("k", func(r *request) *command { return plainKey.Add(r, echoed(r, "local")) }),
	"second result":          gives(Delivered, func(r *request) *command { return RatesNext.Add(r, FormsSplit.Add(r, someForm()).Field("result2")) }),
	"both results":           gives(splitResults{Weight{2}, Shipped}, func(r *request) *command { return FormsSplit.Add(r, Form{Weight: Weight{2}}) }),
	"their own type": gives(2, func(r *request) *command {
		return r.Add("echo", FormsSplit.Add(r, Form{Weight: Weight{2}}).Field("result", "Grams"))
	}),
	"Put behind a pointer": gives(Form{Limits: &map[string]int{"a": 2}}, func(r *request) *command {
		return FormsEcho.Add(r, Form{Limits: &map[string]int{}}).Put("/args/0/limits/a", plainDouble.Add(r, 1))
	}),
	"map behind a pointer": gives(Form{Limits: &map[string]int{"a": 2}}, func(r *request) *command {
		return FormsEcho.Add(r, object{"limits": object{"a": plainDouble.Add(r, 1)}})
	}),
	"keyword of a field": gives("map[k:1] 0 7", func(r *request) *command {
		return FormsLabel.Add(r, object{"k": int64(1)}, mpreg.Kwargs{"owner": object{"id": 7}})
	}),
	"keyword after an argument": gives("map[k:1] 3 0", func(r *request) *command {
		return FormsLabel.Add(r, object{"k": 1}, mpreg.Kwargs{"pet": object{"id": 3}})
	}),
	"keywords of several parameters": gives(Pet{Entity: Entity{1}, Owner: Owner{207}}, func(r *request) *command {
		return FormsAdopt.Add(r, mpreg.Kwargs{"stage": Delivered, "pet": Pet{Entity: Entity{1}}, "owner": object{"id": 7}})
	}),
	"keywords that fit already": gives("map[k:1] 0 7", func(r *request) *command {
		return FormsLabel.Add(r, mpreg.Kwargs{"labels": object{"k": 1}, "pet": object{"owner": object{"id": 7}}})
	}),
	"lists without their name": gives(somePets(), func(r *request) *command { return FormsIndex.Add(r, somePets()) }),
	"map with a name":          gives(Tags{"a": "b"}, func(r *request) *command { return FormsTags.Add(r) }),
	"map of any":               gives(object{"a": "b"}, func(r *request) *command { return FormsTags.Add(r) }),
	"any":                      gives[any](object{"a": "b"}, func(r *request) *command { return FormsTags.Add(r) }),
	"any within a result":      gives("b", func(r *request) *command { return r.Add("echo", FormsTags.Add(r).Field("a")) }),
	"no result":                gives(0, func(r *request) *command { return FormsPing.Add(r, 1).Optional(0, nil) }),
	"recursive type, through plain": gives(&Link{[]*Link{{[]*Link{nil}}}}, func(r *request) *command {
		return FormsChain.Add(r, plainLink.Add(r, FormsChain.Add(r, nil)))
	}),
	"two parts of each element": gives([]Pet{{Entity: Entity{1}, Owner: Owner{100}}, {Entity: Entity{2}, Owner: Owner{200}}}, func(r *request) *command {
		each := ParcelsList.Add(r).Each()
		return FormsAdopt.Add(r, Packed, object{"id": each.Field("id")}, object{"id": each.Field("grams")})
	}),
	"the caller's values stay": func(t *testing.T, c *mpreg.Client) {
		keywords, args := mpreg.Kwargs{"parcel": parcel(1)}, []any{parcel(1)}
		gives(Quote{Cents: 1111}, func(r *request) *command { return RatesQuote.Add(r, keywords) })(t, c)
		gives(Quote{Cents: 1111}, func(r *request) *command { return RatesQuote.Add(r, args...) })(t, c)
		wantEqual(t, "the arguments", []any{keywords["parcel"], args[0]}, []any{parcel(1), parcel(1)})
	},
	"quoted field": func(t *testing.T, c *mpreg.Client) {
		build := func(r *request) *command { return plainSerial.Add(r, echoed(r, "serial")) }
		gives(int64(7), build)(t, c.With(mpreg.UseCodec(codec.CBOR{})))
		fails[int64](`value is the string "7"`, build)(t, c.With(mpreg.UseCodec(codec.JSON{})))
	},

	"URL": func(t *testing.T, c *mpreg.Client) {
		form := Form{Link: url.URL{Scheme: "https", User: url.UserPassword("ada", "tulip"), Host: "example.com"}}
		gives(form, func(r *request) *command { return FormsEcho.Add(r, form) })(t, c)
		gives("example.com", func(r *request) *command { return r.Add("echo", FormsEcho.Add(r, form).Field("link", "Host")) })(t, c)
	},
	"refused: local field": fails[any](`"cache"`, func(r *request) *command { return r.Add("echo", echoed(r, "local", "cache")) }),
	"refused: public JSON of a sent type": fails[Form]("only one of the two", func(r *request) *command {
		return FormsEcho.Add(r, Form{}).Put("weight", plainWeight.Add(r))
	}),
	"keys by name": gives(object{"shipped": int64(1)}, func(r *request) *command {
		return r.Add("echo", FormsEcho.Add(r, Form{Stages: map[Stage]int{Shipped: 1}}).Field("stages"))
	}),
	"refused: element for a list": fails[int]("have servicetest.Quote, want []*servicetest.Quote", func(r *request) *command {
		return RatesSum.Add(r, RatesOffer.Add(r, 0))
	}),
	"refused: list of parts": fails[int]("have []int, want int", func(r *request) *command {
		return plainDouble.Add(r, RatesWeigh.Add(r).AtEach("shard=*").RequireShards(1))
	}),
	"refused: list of another name": fails[int]("want servicetest.Pets", func(r *request) *command { return FormsIndex.Add(r, object{"a": otherPets{}}) }),
	"refused: wrong field of plain": fails[Class](`Pet has no field "x"`, func(r *request) *command { return GuideClassify.Add(r, plainPet.Add(r).Field("x")) }),
	"refused: field of no result":   fails[int](`no field "id"`, func(r *request) *command { return plainDouble.Add(r, FormsPing.Add(r, 1).Field("id")) }),
	"refused: fan-out into one":     fails[int]("cannot decode result", func(r *request) *command { return RatesWeigh.Add(r).AtEach("shard=*").RequireShards(1) }),
	"refused: int in an any":        fails[Form]("an any holds", func(r *request) *command { return FormsEcho.Add(r, Form{Hints: object{"n": 3}}) }),

	"public JSON of a struct": calls(Form{}, `"kg"`, string(FormsEcho), object{"weight": object{"kg": 1}}),
	"sent type in a map":      calls(Form{Weight: Weight{1500}}, "", string(FormsEcho), object{"weight": Weight{1500}}),
	"unknown key of a struct": calls(Form{Weight: Weight{1}}, "", string(FormsEcho), object{"weight": object{"Grams": 1, "kg": 0}, "local": object{"key": "", "new": 1}}),
}

func TestGraphsOfOtherForms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(registerForms))
		for name, test := range formCases {
			t.Log(name)
			test(t, c.Client())
			test(t, c.Client().With(mpreg.UseCodec(codec.CBOR{})))
		}
	})
}
