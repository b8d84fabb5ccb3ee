package servicetest

import (
	"context"
	"errors"
	"fmt"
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
	plainLink   mpreg.Def[func(context.Context, *Link) (*Link, error)]         = "echo"
	plainPet    mpreg.Def[func(context.Context) (Pet, error)]                  = "pet"
	plainPets   mpreg.Def[func(context.Context, map[string]Pets) (int, error)] = "pets"
	plainImage  mpreg.Def[func(context.Context) (*Image, error)]               = "image"
	plainKey    mpreg.Def[func(context.Context, Cached) (string, error)]       = "key"
	plainSerial mpreg.Def[func(context.Context, int64) (int64, error)]         = "serial"
	plainStages mpreg.Def[func(context.Context, map[Stage]int) (int, error)]   = "stages"
	plainWeight mpreg.Def[func(context.Context) (Weight, error)]               = "weight"
)

func registerForms(i int, s *mpreg.Server) error {
	return errors.Join(
		RegisterForms(s, forms{}), registerDepot(i, s),
		s.Register("extra", func(w weighed) int { return w.ID }),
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

type splitOutput struct {
	Result Weight
	Stage  Stage `json:"result2"`
	Arg1   *Form
}

var formCases = map[string]graphCase{
	"entry behind a pointer": gives(8, func(r *request) *command { return plainDouble.Add(r, echoed(r, "limits", "a")) }),
	"part of an any":         gives(6, func(r *request) *command { return plainDouble.Add(r, echoed(r, "hints", "n")) }),
	"local field to plain":   gives("k", func(r *request) *command { return plainKey.Add(r, echoed(r, "local")) }),
	"second result":          gives(Delivered, func(r *request) *command { return RatesNext.Add(r, FormsSplit.Add(r, someForm()).Field("result2")) }),
	"whole output": gives(splitOutput{Weight{2}, Shipped, &Form{Weight: Weight{2}, Serial: 1}}, func(r *request) *command {
		return FormsSplit.Add(r, Form{Weight: Weight{2}})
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
	"pointer in its mirror form": gives("map[k:1] 3 0", func(r *request) *command {
		return FormsLabel.Add(r, object{"value": object{"k": 1}}, mpreg.Kwargs{"pet": object{"id": 3}})
	}),
	"keywords of several parameters": gives(Pet{Entity: Entity{1}, Owner: Owner{207}}, func(r *request) *command {
		return FormsAdopt.Add(r, mpreg.Kwargs{"stage": Delivered, "pet": Pet{Entity: Entity{1}}, "owner": object{"id": 7}})
	}),
	"keywords that fit already": gives("map[k:1] 0 7", func(r *request) *command {
		return FormsLabel.Add(r, mpreg.Kwargs{"labels": object{"value": object{"k": 1}}, "pet": object{"owner": object{"id": 7}}})
	}),
	"lists without their name": gives(somePets(), func(r *request) *command { return FormsIndex.Add(r, somePets()) }),
	"map with a name":          gives(Tags{"a": "b"}, func(r *request) *command { return FormsTags.Add(r) }),
	"map of any is the output": gives(object{"result": object{"a": "b"}}, func(r *request) *command { return FormsTags.Add(r) }),
	"any is the output":        gives[any](object{"result": object{"a": "b"}}, func(r *request) *command { return FormsTags.Add(r) }),
	"any within a result":      gives("b", func(r *request) *command { return r.Add("echo", FormsTags.Add(r).Field("a")) }),
	"part of the output":       gives(struct{ Result any }{object{"a": "b"}}, func(r *request) *command { return FormsTags.Add(r) }),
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
	"other keys of an exact result": gives(0, func(r *request) *command {
		return r.Add("extra", object{"entity": object{}, "Other": object{}, "Entity": 1, "result": object{"id": 1}, "grams": RatesWeigh.Add(r).Field("result")})
	}),
	"quoted field": func(t *testing.T, c *mpreg.Client) {
		build := func(r *request) *command { return plainSerial.Add(r, echoed(r, "serial")) }
		gives(int64(7), build)(t, c.With(mpreg.UseCodec(codec.CBOR{})))
		fails[int64](`quotes the field ["serial"] in JSON`, build)(t, c.With(mpreg.UseCodec(codec.JSON{})))
	},

	"refused: part of a URL": fails[any](`does not send ["link" "Host"]`, func(r *request) *command { return r.Add("echo", echoed(r, "link", "Host")) }),
	"refused: local field":   fails[any](`does not send ["local" "cache"]`, func(r *request) *command { return r.Add("echo", echoed(r, "local", "cache")) }),
	"refused: element for a list": fails[int]("have servicetest.Quote, want []*servicetest.Quote", func(r *request) *command {
		return RatesSum.Add(r, RatesOffer.Add(r, 0))
	}),
	"refused: list of parts": fails[int]("have []int, want int", func(r *request) *command {
		return plainDouble.Add(r, RatesWeigh.Add(r).AtEach("shard=*").Field("result"))
	}),
	"refused: list of another name": fails[int]("want servicetest.Pets", func(r *request) *command { return FormsIndex.Add(r, object{"a": otherPets{}}) }),
	"refused: embedded in a list":   fails[int]("Pets.Entity differently", func(r *request) *command { return plainPets.Add(r, FormsIndex.Add(r, nil)) }),
	"refused: hidden, from plain":   fails[Class]("Image.Pixels differently", func(r *request) *command { return GuideClassify.Add(r, plainImage.Add(r)) }),
	"refused: wrong field of plain": fails[Class](`Pet has no field "x"`, func(r *request) *command { return GuideClassify.Add(r, plainPet.Add(r).Field("x")) }),
	"refused: field of no result":   fails[int]("has no result", func(r *request) *command { return plainDouble.Add(r, FormsPing.Add(r, 1).Field("id")) }),
	"refused: fan-out into one":     fails[int]("cannot decode result", func(r *request) *command { return RatesWeigh.Add(r).AtEach("shard=*") }),
	"refused: number":               fails[any]("json.Number differently", func(r *request) *command { return r.Add("echo", echoed(r, "number")) }),
	"refused: keys":                 fails[int]("differently", func(r *request) *command { return plainStages.Add(r, echoed(r, "stages")) }),
	"refused: own JSON": fails[Form]("servicetest.Weight differently", func(r *request) *command {
		return FormsEcho.Add(r, Form{}).Put("weight", plainWeight.Add(r))
	}),
	"refused: mirror for an any": fails[Form]("servicetest.Weight differently", func(r *request) *command {
		return FormsEcho.Add(r, Form{Hints: object{"w": echoed(r, "weight")}})
	}),
	"refused: int in an any": fails[Form]("an any holds the type int", func(r *request) *command { return FormsEcho.Add(r, Form{Hints: object{"n": 3}}) }),

	"public JSON of a struct":  calls(Form{}, `"kg"`, string(FormsEcho), object{"weight": Weight{1500}}),
	"public JSON of a pointer": calls(Form{}, `"a"`, string(FormsEcho), object{"limits": object{"a": 4}}),
	"unknown key of a struct":  calls(Form{Weight: Weight{1}}, "", string(FormsEcho), object{"weight": object{"Grams": 1, "kg": 0}, "local": object{"new": 1}}),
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
