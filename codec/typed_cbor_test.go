package codec_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
)

type (
	plainText  string
	plainCount int16
)

type plainRow struct {
	Name  string `json:"name"`
	N     int
	I8    int8
	U16   uint16
	U64   uint64
	F32   float32
	F64   float64
	OK    bool
	Raw   []byte
	Sum   [4]byte
	In    struct{ A, B plainCount }
	List  []int64
	Rows  []struct{ S plainText }
	Not   string `json:"-"`
	inner string //nolint:unused // both ways must ignore it
}

// plainOrder has the types that plainRow lacks.
type plainOrder struct {
	Labels map[string]string
	Counts map[int16]uint32
	Rows   map[plainText]*struct{ A, B []float32 }
	Point  [2]float64
	Extra  any
	Meta   map[string]any
}

var sampleOrder = plainOrder{
	Labels: map[string]string{"b": "1", "aa": "", "": "é"},
	Counts: map[int16]uint32{-300: 1, -1: 2, 9: 70000, 10: 4},
	Rows:   map[plainText]*struct{ A, B []float32 }{"x": {A: []float32{0.1, -2}, B: []float32{}}, "y": nil},
	Point:  [2]float64{1, -0.5},
	Extra:  []any{int64(1), 2.0, "three", nil},
	Meta:   map[string]any{"ok": true, "in": map[string]any{}},
}

// sameAsGeneral decodes data into a value of the type with and without the fast path, and compares
// the results and the errors. The value first receives each of before.
func sameAsGeneral(t testing.TB, c codec.Codec, data []byte, of reflect.Type, before ...[]byte) {
	t.Helper()
	for _, argument := range []bool{false, true} {
		got, want := reflect.New(of).Interface(), reflect.New(of).Interface()
		for _, old := range before {
			_, _ = codec.DecodeGeneral(c, old, got, false), codec.DecodeGeneral(c, old, want, false)
		}
		var err error
		switch in := bytes.Clone(data); {
		case !argument:
			err = errors.Unwrap(c.Decode(in, got))
			clear(in) // the result must not alias it
		case codec.Raw(c, in).IsNull():
			continue // rejected before it is decoded
		default:
			err = codec.Raw(c, in).DecodeArgument(got)
		}
		wantErr := codec.DecodeGeneral(c, data, want, argument)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("%q into %v, as an argument %t: error %v, the general path %v", data, of, argument, err, wantErr)
		}
		if err == nil && !identical(reflect.ValueOf(got), reflect.ValueOf(want)) {
			t.Fatalf("%q into %v, as an argument %t: %#v, the general path %#v", data, of, argument, got, want)
		}
	}
}

// identical is like reflect.DeepEqual, but compares floats by their bits.
func identical(a, b reflect.Value) bool {
	if !a.IsValid() || !b.IsValid() || a.Type() != b.Type() {
		return !a.IsValid() && !b.IsValid()
	}
	same := true
	switch a.Kind() {
	case reflect.Float32, reflect.Float64:
		return math.Float64bits(a.Float()) == math.Float64bits(b.Float())
	case reflect.Pointer, reflect.Interface:
		return identical(a.Elem(), b.Elem())
	case reflect.Struct:
		for i := range a.NumField() {
			same = same && identical(a.Field(i), b.Field(i))
		}
	case reflect.Slice, reflect.Array:
		same = a.Len() == b.Len() && (a.Kind() == reflect.Array || a.IsNil() == b.IsNil())
		for i := range a.Len() {
			same = same && identical(a.Index(i), b.Index(i))
		}
	case reflect.Map:
		same = a.Len() == b.Len() && a.IsNil() == b.IsNil()
		for key, elem := range a.Seq2() {
			same = same && identical(elem, b.MapIndex(key))
		}
	default:
		return a.Equal(b)
	}
	return same
}

// plainVector is a slice under another name.
type plainVector []float32

// shout has marshal methods, so the fast path leaves it to the general one.
type shout string

func (s shout) MarshalText() ([]byte, error) { return []byte(s + "!"), nil }

func (s *shout) UnmarshalText(text []byte) error {
	*s = shout(bytes.TrimSuffix(text, []byte("!")))
	return nil
}

func fastPathTypes() *rapid.Generator[reflect.Type] {
	scalars := rapid.SampledFrom([]reflect.Type{
		reflect.TypeFor[bool](), reflect.TypeFor[string](), reflect.TypeFor[plainText](), reflect.TypeFor[plainCount](),
		reflect.TypeFor[int](), reflect.TypeFor[int8](), reflect.TypeFor[int64](), reflect.TypeFor[uint](), reflect.TypeFor[uint8](),
		reflect.TypeFor[uint64](), reflect.TypeFor[float32](), reflect.TypeFor[float64](), reflect.TypeFor[[]byte](),
		reflect.TypeFor[[0]byte](), reflect.TypeFor[[1]byte](), reflect.TypeFor[[33]byte](),
		reflect.TypeFor[time.Time](), reflect.TypeFor[time.Duration](), reflect.TypeFor[int32](), reflect.TypeFor[uint16](),
		reflect.TypeFor[any](), reflect.TypeFor[plainVector](), reflect.TypeFor[map[string]string](), reflect.TypeFor[shout](),
	})
	keys := rapid.SampledFrom([]reflect.Type{
		reflect.TypeFor[string](), reflect.TypeFor[plainText](), reflect.TypeFor[int](), reflect.TypeFor[plainCount](),
		reflect.TypeFor[uint8](), reflect.TypeFor[uint64](), reflect.TypeFor[shout](),
	})
	names := []string{"Name", "N", "Data", "LongerThanMost", "Á"}
	tags := []string{
		"", `json:"-"`, `json:"n"`, `json:"name"`, `json:"x.y z"`, `json:"\\b"`, `json:"-,"`, `cbor:"n"`, `cbor:"-"`,
		`json:",omitempty"`, `json:"e,omitempty"`, `json:"z,omitzero"`, `json:",omitempty,omitzero"`, `json:",string"`, `json:"7,keyasint"`,
	}
	var types func(depth int) *rapid.Generator[reflect.Type]
	types = func(depth int) *rapid.Generator[reflect.Type] {
		if depth == 0 {
			return scalars
		}
		return rapid.OneOf(
			scalars,
			rapid.Custom(func(t *rapid.T) reflect.Type { return reflect.SliceOf(types(depth-1).Draw(t, "element")) }),
			rapid.Custom(func(t *rapid.T) reflect.Type { return reflect.PointerTo(types(depth-1).Draw(t, "pointed to")) }),
			rapid.Custom(func(t *rapid.T) reflect.Type {
				return reflect.ArrayOf(rapid.IntRange(0, 2).Draw(t, "length"), types(depth-1).Draw(t, "element"))
			}),
			rapid.Custom(func(t *rapid.T) reflect.Type {
				return reflect.MapOf(keys.Draw(t, "key"), types(depth-1).Draw(t, "element"))
			}),
			rapid.Custom(func(t *rapid.T) reflect.Type {
				var fields []reflect.StructField
				for _, name := range names[:rapid.IntRange(0, len(names)).Draw(t, "fields")] {
					f := reflect.StructField{
						Name: name, Type: types(depth-1).Draw(t, "type of "+name),
						Tag: reflect.StructTag(rapid.SampledFrom(tags).Draw(t, "tag of "+name)),
					}
					f.Anonymous = f.Type.Kind() == reflect.Struct && f.Type.Name() == "" && rapid.Bool().Draw(t, name+" is embedded")
					fields = append(fields, f)
				}
				return reflect.StructOf(fields)
			}),
		)
	}
	return types(3)
}

// dynamicValues are what fill puts into an any: plain trees, and values that need the general path.
var dynamicValues = []any{
	nil, true, "text", "\xff", 1, int64(-2), uint64(math.MaxUint64), 0.5, 1.0, 1e21, math.Copysign(0, -1), math.NaN(),
	[]any(nil), []any{1.0, []string{"a"}}, map[string]any{"bb": 2.0, "c": map[string]string{"k": "v"}}, map[string]any{},
	[]float64{1}, float32(1), []any{[]float64{1}}, json.Number("1"), time.Time{}, []byte("raw"), shout("a"), errors.New("failed"),
}

// fill sets v to a random value.
func fill(t *rapid.T, v reflect.Value) {
	if v.Type() == reflect.TypeFor[time.Time]() {
		v.Set(reflect.ValueOf(rapid.SampledFrom([]time.Time{{}, time.Unix(0, 5).UTC(), time.Unix(1e9, 0).In(time.FixedZone("", 3600))}).Draw(t, "time")))
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, "bool"))
	case reflect.String:
		v.SetString(rapid.OneOf(rapid.String(), rapid.Just("\xff")).Draw(t, "text"))
	case reflect.Float32, reflect.Float64:
		v.SetFloat(rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, math.Copysign(0, -1), 1, math.NaN(), math.Inf(-1)})).Draw(t, "float"))
	case reflect.Pointer:
		if rapid.Bool().Draw(t, "nil") {
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem())
	case reflect.Interface:
		if x := rapid.SampledFrom(dynamicValues).Draw(t, "any"); x != nil {
			v.Set(reflect.ValueOf(x))
		}
	case reflect.Map:
		n := rapid.IntRange(-1, 3).Draw(t, "length")
		if n >= 0 {
			v.Set(reflect.MakeMap(v.Type()))
		}
		for range n {
			key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			fill(t, key)
			fill(t, elem)
			v.SetMapIndex(key, elem)
		}
	case reflect.Slice:
		if n := rapid.IntRange(-1, 3).Draw(t, "length"); n >= 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			fill(t, v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if rapid.IntRange(0, 3).Draw(t, "zero") > 0 {
				fill(t, field)
			}
		}
	default:
		if v.CanInt() {
			v.SetInt(rapid.Int64().Draw(t, "int"))
		} else {
			v.SetUint(rapid.Uint64().Draw(t, "uint"))
		}
	}
}

// TestFastPathTypes: without the library, values are written to the same bytes, and good
// and bad data is read to the same result and the same error.
func TestFastPathTypes(t *testing.T) {
	c := codec.CBOR{}
	rapid.Check(t, func(rt *rapid.T) {
		v := reflect.New(fastPathTypes().Draw(rt, "type")).Elem()
		fill(rt, v)
		want, ok := sameBytes(rt, v)
		if !ok {
			return
		}
		sameAsGeneral(t, c, want, v.Type())
		for end := range want {
			sameAsGeneral(t, c, want[:end], v.Type())
		}
		bad := bytes.Clone(want)
		bad[rapid.IntRange(0, len(bad)-1).Draw(rt, "place")] = rapid.Byte().Draw(rt, "byte")
		sameAsGeneral(t, c, bad, v.Type())
		sameAsGeneral(t, c, append(bad, 0), v.Type())
		sameAsGeneral(t, c, want, fastPathTypes().Draw(rt, "another type"))
		sameIntoUsed(t, rt, c, want, v.Type())
	})
}

// cborLibrary is configured to write what the package documentation describes.
var cborLibrary, _ = cbor.EncOptions{
	Sort: cbor.SortCoreDeterministic, NaNConvert: cbor.NaNConvertNone, InfConvert: cbor.InfConvertNone,
	Time: cbor.TimeRFC3339Nano, TimeTag: cbor.EncTagRequired, OmitEmpty: cbor.OmitEmptyGoValue,
	BinaryMarshaler: cbor.BinaryMarshalerNone, TextMarshaler: cbor.TextMarshalerTextString,
}.EncMode()

// sameBytes compares the encoding of v with that of fxamacker/cbor.
func sameBytes(t *rapid.T, v reflect.Value) (data []byte, ok bool) {
	data, err := codec.CBOR{}.Append(nil, v.Addr().Interface())
	if err != nil {
		if !strings.Contains(err.Error(), "UTF-8") {
			t.Fatalf("%v: got %v, want the text %q", v.Type(), err, "UTF-8")
		}
		return nil, false
	}
	for _, x := range staticForms(v) {
		if got, err := (codec.CBOR{}).Append([]byte("before"), x); err != nil || string(got) != "before"+string(data) {
			t.Fatalf("%T: %x, %v, want %x", x, got, err, data)
		}
	}
	// The library differs for the zero time, an error, a json.Number, and a type with methods that may be omitted.
	name := v.Type().String()
	differs := bytes.Contains(data, []byte("0001-01-01")) || strings.Contains(name, "interface {}") ||
		strings.Contains(name, "shout") && strings.Contains(name, "omitempty")
	if want, err := cborLibrary.Marshal(v.Interface()); err == nil && !differs && !bytes.Equal(data, want) {
		t.Fatalf("%v: %x, the library %x", v.Type(), data, want)
	}
	return data, true
}

// staticForms returns a pointer to v, and v itself unless that would lose its type.
func staticForms(v reflect.Value) []any {
	if v.Kind() == reflect.Interface {
		return []any{v.Addr().Interface()}
	}
	return []any{v.Addr().Interface(), v.Interface()}
}

// sameIntoUsed is sameAsGeneral for a destination that holds a random value.
func sameIntoUsed(t testing.TB, rt *rapid.T, c codec.Codec, data []byte, of reflect.Type) {
	t.Helper()
	used := reflect.New(of)
	fill(rt, used.Elem())
	if before, err := c.Append(nil, used.Interface()); err == nil {
		sameAsGeneral(t, c, data, of, before)
	}
}

// TestFastPathIntoUsed decodes into a value that is not zero, as the library does:
// fields are replaced, fields that data does not name stay, and existing elements of
// a slice are decoded into.
func TestFastPathIntoUsed(t *testing.T) {
	row := plainRow{Name: "stays", N: 1, Sum: [4]byte{1, 2, 3, 4}, Raw: []byte("old"), Not: "stays"}
	old := row.Raw
	data := encode(t, codec.CBOR{}, map[string]any{"N": 7, "Raw": []byte("new"), "Sum": []byte{9, 8, 7, 6}}).Bytes()
	if err := (codec.CBOR{}).Decode(data, &row); err != nil {
		t.Fatal(err)
	}
	want := "{stays 7 0 0 0 0 0 false [110 101 119] [9 8 7 6] {0 0} [] [] stays }"
	if got := fmt.Sprint(row); got != want || string(old) != "old" {
		t.Errorf("got %s, want %s; the old bytes are %q", got, want, old)
	}
	row.Raw[0] = 'X'
	if bytes.Contains(data, []byte("Xew")) {
		t.Error("what was decoded shares the memory of the data")
	}
	pairs := []struct{ A, B int }{{1, 2}, {3, 4}}
	if err := (codec.CBOR{}).Decode(encode(t, codec.CBOR{}, []any{map[string]any{"B": 5}}).Bytes(), &pairs); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(pairs); got != "[{1 5}]" {
		t.Errorf("got %s, want %q", got, "[{1 5}]")
	}
}

// TestFastPathKeys: keys may be out of order or unknown, but not there twice.
func TestFastPathKeys(t *testing.T) {
	for data, want := range map[string]string{
		"\xa2\x61A\x01\x61B\x02":          "{1 2}",
		"\xa2\x61B\x02\x61A\x01":          "{1 2}",
		"\xa2\x61a\x01\x61B\x02":          "{1 2}",
		"\xa1\x61B\x02":                   "{0 2}",
		"\xa3\x61A\x01\x61B\x02\x61C\x03": "{1 2}",
		"\xa2\x61A\x01\x61A\x02":          "",
		"\xa2\x61B\x01\x61B\x02":          "",
		"\xa2\x61A\x01":                   "",
		"\xa1\x61A\x01\x61B\x02":          "",
		"\xa2\x61A\x01\x61B\xf6":          "{1 0}",
		"\xf6":                            "{0 0}",
	} {
		var pair struct{ A, B int }
		err := codec.CBOR{}.Decode([]byte(data), &pair)
		if got := fmt.Sprint(pair); (err == nil) != (want != "") || err == nil && got != want {
			t.Errorf("%x: got %s, %v, want %q", data, got, err, want)
		}
	}
}

// TestFastPathErrors: errors name the place, as the errors of a tree do.
func TestFastPathErrors(t *testing.T) {
	_, err := codec.CBOR{}.Append(nil, []plainRow{{}, {Rows: []struct{ S plainText }{{"\xff"}}}})
	const want = "encode []codec_test.plainRow as cbor: at /1/Rows/0/S: string is not valid UTF-8: use []byte for binary data"
	if err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	type deep struct{ A []struct{ B []int } } // 4 levels
	for depth, ok := range map[int]bool{codec.MaxDepth - 4: true, codec.MaxDepth - 3: false} {
		var tree any = deep{A: []struct{ B []int }{{B: []int{}}}}
		for range depth {
			tree = []any{tree}
		}
		if _, err := codec.Encode(codec.CBOR{}, tree); (err == nil) != ok {
			t.Errorf("%d lists around 4 levels: %v", depth, err)
		}
	}
}

// FuzzFastPath compares the fast path for decoding a struct with the library.
func FuzzFastPath(f *testing.F) {
	rows := []plainRow{{}, {
		Name: "a", N: -1, I8: 1, U16: 500, U64: math.MaxUint64, F32: 1.5, F64: -0.1, OK: true, Raw: []byte("raw"),
		List: []int64{1, -70000}, Rows: []struct{ S plainText }{{"x"}, {""}},
	}}
	for _, row := range rows {
		f.Add(encode(f, codec.CBOR{}, row).Bytes())
	}
	f.Add(encode(f, codec.CBOR{}, sampleOrder).Bytes())
	f.Add([]byte("\x85\xf9\x3c\x00\xfa\x7f\x80\x00\x01\xfb\x47\xef\xff\xff\xe0\x00\x00\x01\x20\xf6"))
	f.Add([]byte("\xa3\x01\x01\x18\x01\x02\x611\x03"))
	for _, seed := range cborSeeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, of := range []reflect.Type{
			reflect.TypeFor[plainRow](), reflect.TypeFor[[]float64](), reflect.TypeFor[int64](), reflect.TypeFor[plainText](),
			reflect.TypeFor[[]byte](), reflect.TypeFor[[8]byte](), reflect.TypeFor[float32](), reflect.TypeFor[uint8](),
			reflect.TypeFor[plainOrder](), reflect.TypeFor[map[string]int](), reflect.TypeFor[map[int8]any](), reflect.TypeFor[[2]int](),
		} {
			sameAsGeneral(t, codec.CBOR{}, data, of)
		}
		sameAsElementwise(t, codec.CBOR{}, data)
	})
}
