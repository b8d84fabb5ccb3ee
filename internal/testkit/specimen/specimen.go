// Package specimen provides values that combine each kind of Go type with each set of marshal methods, in each
// position, and each struct tag with each kind of content. Tests send them through mpreg, and compare the outcome with
// that of encoding/json, or of a release.
//
// It imports nothing of mpreg, so that test/releasetest can compile it against the previous release.
package specimen

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
)

//go:generate go run generate.go

// A Type is one of the generated types.
type Type struct {
	reflect.Type
	Methods         []string     // names of the table "methods" in generate.go
	PointerReceiver bool         // whether its marshal methods have pointer receivers
	Embedder        reflect.Type // a struct that embeds the type, and has another field
}

// Has reports whether t has one of the named methods.
func (t Type) Has(methods ...string) bool {
	return slices.ContainsFunc(methods, func(method string) bool { return slices.Contains(t.Methods, method) })
}

// types holds the generated types that the running version of Go can compile.
var types []Type

// declare adds a generated type. It has a result so that a variable declaration can call it.
func declare[T, Embedder any](pointerReceiver bool, methods ...string) bool {
	types = append(types, Type{reflect.TypeFor[T](), methods, pointerReceiver, reflect.TypeFor[Embedder]()})
	return true
}

// A Specimen is a value that contains a generated type.
type Specimen struct {
	Type     Type
	Position string
	Value    any // the value to send
	Want     any // the value to receive; its type differs from Value's only if that contains an any
}

// String returns a name that is unique among the specimens of one seed.
func (s Specimen) String() string { return s.Type.Name() + "/" + s.Position }

// New returns a pointer to a new variable for the received value.
func (s Specimen) New() any { return reflect.New(reflect.TypeOf(s.Want)).Interface() }

// Arrives decodes into a new variable, and returns an error unless that then equals Want.
func (s Specimen) Arrives(decode func(dst any) error) error {
	dst := s.New()
	if err := decode(dst); err != nil {
		return err
	}
	if got := reflect.ValueOf(dst).Elem().Interface(); !reflect.DeepEqual(got, s.Want) {
		return fmt.Errorf("got %+v, want %+v", got, s.Want)
	}
	return nil
}

// StandardJSON returns what encoding/json writes for the value, and whether it reads that back unchanged.
func (s Specimen) StandardJSON() (text []byte, carried bool) {
	text, err := json.Marshal(s.Value)
	return text, err == nil && s.Arrives(func(dst any) error { return json.Unmarshal(text, dst) }) == nil
}

// All returns a specimen of each type in each position. The seed decides their content, which is the same in every
// version of Go.
func All(seed uint64) (all []Specimen) {
	for _, t := range types {
		random := rand.New(rand.NewPCG(seed, uint64(len(t.Name()))))
		draw := func(position string, container reflect.Type) Specimen {
			value := randomValue(random, container).Interface()
			return Specimen{Type: t, Position: position, Value: value, Want: value}
		}
		all = append(all,
			draw("whole", t.Type),
			draw("pointer", reflect.PointerTo(t.Type)),
			draw("field", structOf(t.Type, `json:"f"`)),
			draw("optional", structOf(t.Type, `json:"f,omitempty,omitzero"`)),
			draw("quoted", structOf(t.Type, `json:"f,string"`)),
			draw("embedded", t.Embedder),
			draw("element", reflect.SliceOf(t.Type)),
			draw("array", reflect.ArrayOf(2, t.Type)),
			draw("entry", reflect.MapOf(reflect.TypeFor[string](), t.Type)),
			draw("nested", reflect.SliceOf(structOf(reflect.PointerTo(t.Type), ""))),
		)
		if t.Comparable() {
			all = append(all, draw("key", reflect.MapOf(t.Type, reflect.TypeFor[int]())))
		}
		inAny := draw("any", structOf(t.Type, ""))
		inAny.Value = map[string]any{"F": reflect.ValueOf(inAny.Want).Field(0).Interface()}
		all = append(all, inAny)
	}
	return all
}

func structOf(field reflect.Type, tag reflect.StructTag) reflect.Type {
	return reflect.StructOf([]reflect.StructField{{Name: "F", Type: field, Tag: tag}})
}

var texts = []string{"", "", "a", "12", "null", `"q"`, "é\n", "1.0"}

// randomValue returns a value of type t. A list or a map has at least one element.
func randomValue(random *rand.Rand, t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch t.Kind() {
	case reflect.Int:
		v.SetInt(random.Int64N(2000) - 1000)
	case reflect.Uint8:
		v.SetUint(random.Uint64N(4) * 85)
	case reflect.String:
		v.SetString(texts[random.IntN(len(texts))])
	case reflect.Pointer:
		v.Set(randomValue(random, t.Elem()).Addr())
	case reflect.Slice:
		for range 1 + random.IntN(3) {
			v.Set(reflect.Append(v, randomValue(random, t.Elem())))
		}
	case reflect.Array:
		for i := range t.Len() {
			v.Index(i).Set(randomValue(random, t.Elem()))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range 1 + random.IntN(3) {
			v.SetMapIndex(randomValue(random, t.Key()), randomValue(random, t.Elem()))
		}
	case reflect.Struct:
		if m := reflect.ValueOf(money{"EUR", 1250 * random.IntN(2)}); m.CanConvert(t) {
			v.Set(m.Convert(t))
			break
		}
		for i := range t.NumField() {
			v.Field(i).Set(randomValue(random, t.Field(i).Type))
		}
	}
	return v
}
