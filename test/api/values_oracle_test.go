package mpreg_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
)

// The tests in this file have encoding/json as their oracle. A value that it carries must arrive unchanged, and a
// receiver without the value's type must see the JSON that it writes.

var valueSeeds = flag.Uint64("values.seeds", 3, "the number of seeds for the comparison with encoding/json")

// deliberateDifferences lists where a specimen's form is not that of encoding/json. docs/reference/types.md gives
// the reasons, under the same names. The value must arrive unchanged all the same. The other three differences on
// that page concern no specimen: "Whole floats", "Silent losses" and "Additions of Go 1.27".
var deliberateDifferences = map[string]func(s specimen.Specimen, inCBOR bool) bool{
	"Pointer receivers": func(s specimen.Specimen, _ bool) bool { return skipsPointerMethod(s) },
	"CBOR methods":      func(s specimen.Specimen, inCBOR bool) bool { return inCBOR && s.Type.Has("CBOR") },
	"Map keys in CBOR": func(s specimen.Specimen, inCBOR bool) bool {
		return inCBOR && s.Position == "key" && s.Type.Kind() != reflect.String && s.Type.Has("JSON") && !s.Type.Has("Text")
	},
	"Types in CBOR": func(s specimen.Specimen, inCBOR bool) bool {
		isByteArray := s.Position == "array" && s.Type.Kind() == reflect.Uint8
		return inCBOR && (isByteArray || s.Position == "quoted")
	},
}

// skipsPointerMethod reports whether encoding/json ignores a marshal method because the value is not addressable.
func skipsPointerMethod(s specimen.Specimen) bool {
	return s.Type.PointerReceiver && !slices.Contains([]string{"pointer", "element", "nested"}, s.Position)
}

// carriedSpecimens yields the specimens that encoding/json carries, with the JSON that it writes.
func carriedSpecimens(seed uint64) iter.Seq2[specimen.Specimen, []byte] {
	return func(yield func(specimen.Specimen, []byte) bool) {
		for _, s := range specimen.All(seed) {
			// Nothing can read what this method writes, so such a value arrives only if the method is ignored.
			unreadable := s.Type.Has("Writer") && s.Position != "key"
			if text, carried := s.StandardJSON(); carried && !unreadable && !yield(s, text) {
				return
			}
		}
	}
}

func TestValuesHaveTheirStandardForm(t *testing.T) {
	node := nodetest.Serve(t, mpreg.Config{})
	node.MustRegister("raw", func(v mpreg.Value) mpreg.Value { return v })
	for seed := range *valueSeeds {
		for s, want := range carriedSpecimens(seed) {
			for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}} {
				sent, err := node.Client().With(mpreg.UseCodec(c)).Call(t.Context(), "raw", s.Value)
				if err == nil {
					err = checkForm(s, sent, want)
				}
				if err != nil {
					t.Errorf("seed %d, %s in %s: %v", seed, s, c.Name(), err)
				}
			}
		}
	}
}

// checkForm checks that the encoded value sent decodes into the specimen, and has the JSON form want.
func checkForm(s specimen.Specimen, sent mpreg.Value, want []byte) error {
	if err := s.Arrives(sent.DecodeArgument); err != nil {
		return err
	}
	for _, applies := range deliberateDifferences {
		if applies(s, sent.Codec() == codec.CBOR{}) {
			return nil
		}
	}
	var got json.RawMessage
	if err := sent.Decode(&got); err != nil {
		return err
	}
	var gotTree, wantTree any
	if err := errors.Join(json.Unmarshal(got, &gotTree), json.Unmarshal(want, &wantTree)); err != nil {
		return err
	}
	if !reflect.DeepEqual(gotTree, wantTree) {
		return fmt.Errorf("got the JSON %s, want %s", got, want)
	}
	return nil
}

func TestValuesArriveUnchanged(t *testing.T) {
	node := nodetest.Serve(t, mpreg.Config{})
	clients := map[string]*mpreg.Client{
		"default codec": nodetest.Connect(t, node.URL()),
		"CBOR":          nodetest.Connect(t, node.URL(), mpreg.WithCodec(codec.CBOR{})),
	}
	count := 0
	for s := range carriedSpecimens(*valueSeeds) {
		count++
		if testing.Short() && count%5 != 0 {
			continue
		}
		registerIdentities(t, node, reflect.TypeOf(s.Want))
		for name, client := range clients {
			for path, send := range valuePaths {
				got, err := send(t.Context(), client, s.Value)
				if err == nil {
					err = s.Arrives(got.DecodeResult)
				}
				if err != nil {
					t.Errorf("%s, %s, %s: %v", s, name, path, err)
				}
			}
		}
		node.Unregister("same")
		node.Unregister("each")
	}
	if count < 500 {
		t.Errorf("encoding/json carries only %d specimens, want at least 500", count)
	}
}

// registerIdentities registers "same", which returns its argument of type typ, and "each", which returns its stream of them.
func registerIdentities(t *testing.T, node *mpreg.Server, typ reflect.Type) {
	t.Helper()
	yield := reflect.FuncOf([]reflect.Type{typ, reflect.TypeFor[error]()}, []reflect.Type{reflect.TypeFor[bool]()}, false)
	stream := reflect.FuncOf([]reflect.Type{yield}, nil, false)
	for name, param := range map[string]reflect.Type{"same": typ, "each": stream} {
		signature := reflect.FuncOf([]reflect.Type{param}, []reflect.Type{param}, false)
		identity := reflect.MakeFunc(signature, func(args []reflect.Value) []reflect.Value { return args })
		testkit.Must(t, node.Register(name, mpreg.Func(identity.Interface(), mpreg.Params("x"))))
	}
}

// valuePaths are the ways in which a value travels to a function and back.
var valuePaths = map[string]func(context.Context, *mpreg.Client, any) (mpreg.Value, error){
	"call": func(ctx context.Context, c *mpreg.Client, x any) (mpreg.Value, error) { return c.Call(ctx, "same", x) },
	"stream": func(ctx context.Context, c *mpreg.Client, x any) (last mpreg.Value, err error) {
		var input iter.Seq2[any, error] = func(yield func(any, error) bool) { yield(x, nil) }
		for last, err = range c.Stream(ctx, "each", input) {
			if err != nil {
				break
			}
		}
		return last, err
	},
	"reference": func(ctx context.Context, c *mpreg.Client, x any) (mpreg.Value, error) {
		r := mpreg.NewRequest()
		wrapped := r.Add("echo", map[string]any{"inner": r.Add("same", x)})
		last := r.Add("same", wrapped.Field("inner"))
		response, err := c.Do(ctx, r)
		if err != nil {
			return mpreg.Value{}, err
		}
		return response.Value(last)
	},
}
