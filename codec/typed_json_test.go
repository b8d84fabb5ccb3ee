package codec_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
)

// TestFastPathTypesInJSON: without encoding/json, values are written to the same text, and good
// and bad text is read to the same result and the same error.
func TestFastPathTypesInJSON(t *testing.T) {
	c := codec.JSON{}
	rapid.Check(t, func(rt *rapid.T) {
		v := reflect.New(fastPathTypes().Draw(rt, "type")).Elem()
		fill(rt, v)
		text, ok := sameText(rt, v)
		if !ok {
			return
		}
		sameIntoUsed(t, rt, c, text, v.Type())
		sameAsGeneral(t, c, text, v.Type())
		for end := range text {
			sameAsGeneral(t, c, text[:end], v.Type())
		}
		bad := bytes.Clone(text)
		bad[rapid.IntRange(0, len(bad)-1).Draw(rt, "place")] = rapid.Byte().Draw(rt, "byte")
		sameAsGeneral(t, c, bad, v.Type())
		sameAsGeneral(t, c, append(bad, 0), v.Type())
		var tree any
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber()
		if err := dec.Decode(&tree); err != nil {
			rt.Fatal(err)
		}
		text = restyle(rt, nil, tree)
		sameAsGeneral(t, c, text, v.Type())
		sameAsGeneral(t, c, text, fastPathTypes().Draw(rt, "another type"))
	})
}

// sameText compares the encoding of v with that of encoding/json.
func sameText(t *rapid.T, v reflect.Value) (text []byte, ok bool) {
	var std bytes.Buffer
	enc := json.NewEncoder(&std)
	enc.SetEscapeHTML(false)
	stdErr := enc.Encode(v.Interface())
	text = bytes.TrimSuffix(std.Bytes(), []byte("\n"))
	for _, x := range staticForms(v) {
		got, err := codec.JSON{}.Append([]byte("before"), x)
		if (err == nil) != (stdErr == nil) {
			t.Fatalf("%T: error %v, encoding/json %v", x, err, stdErr)
		}
		want := append([]byte("before"), text...)
		if keepsKind(v.Type()) {
			got = []byte(additions.Replace(string(got)))
			want = []byte(additions.Replace(string(want)))
		}
		if err == nil && !sameJSON(got, want) {
			t.Fatalf("%T: %s, encoding/json %s", x, got, text)
		}
	}
	return text, stdErr == nil
}

// additions removes what the codec writes beyond encoding/json: the fraction of an integral float, and the text of
// an error.
var additions = strings.NewReplacer(".0", "", `"failed"`, "{}")

// keepsKind reports whether t may be written with a fraction in an integral float, unlike in
// encoding/json.
func keepsKind(t reflect.Type) bool {
	if strings.Contains(t.String(), "interface {}") {
		return true
	}
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Array || t.Kind() == reflect.Pointer ||
		t.Kind() == reflect.Map && t.Key().Kind() == reflect.String {
		t = t.Elem()
	}
	return t.Kind() == reflect.Float32 || t.Kind() == reflect.Float64
}

// restyle appends a tree as another program might write it: with white space, escapes, other
// forms of numbers, and with keys in any order, unknown, in other letters or there twice.
func restyle(t *rapid.T, dst []byte, tree any) []byte {
	space := func() { dst = append(dst, rapid.SampledFrom([]string{"", "", " ", "\r\n\t"}).Draw(t, "space")...) }
	space()
	switch x := tree.(type) {
	case []any:
		dst = append(dst, '[')
		for i, elem := range x {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = restyle(t, dst, elem)
		}
		dst = append(dst, ']')
	case map[string]any:
		keys := slices.Sorted(maps.Keys(x))
		keys = append(keys, rapid.SliceOfN(rapid.SampledFrom(append(keys, "unknown", "\u00e9", "half\ud7ff")), 0, 1).Draw(t, "more")...)
		dst = append(dst, '{')
		for i, key := range rapid.Permutation(keys).Draw(t, "order") {
			if i > 0 {
				dst = append(dst, ',')
			}
			value := x[key]
			if rapid.IntRange(0, 20).Draw(t, "case") == 0 {
				key = strings.ToLower(key)
			}
			dst = restyle(t, dst, key)
			space()
			dst = restyle(t, append(dst, ':'), value)
		}
		dst = append(dst, '}')
	case string:
		dst = append(dst, '"')
		for _, r := range x {
			if r < 0x10000 && (r < ' ' || r == '"' || r == '\\' || rapid.IntRange(0, 9).Draw(t, "escape") == 0) {
				dst = append(dst, `\u`...)
				dst = append(dst, strconv.FormatInt(0x10000+int64(r), 16)[1:]...)
			} else {
				dst = append(dst, string(r)...)
			}
		}
		dst = append(dst, rapid.SampledFrom([]string{`"`, `"`, `"`, `\ud800"`, "\xff\""}).Draw(t, "end")...)
	case json.Number:
		form := rapid.SampledFrom([]string{"", "", "", "", ".0", "e0", "5", ".5"}).Draw(t, "form")
		dst = append(append(dst, x...), form...)
	default:
		dst, _ = codec.JSON{}.Append(dst, x)
	}
	space()
	return dst
}

// TestFastPathJSONIntoUsed decodes into a value that is not zero: fields are replaced, fields that
// the text does not name stay, and existing elements of a slice are decoded into.
func TestFastPathJSONIntoUsed(t *testing.T) {
	type pair struct{ A, B int }
	type row struct {
		Name, Stays string
		Raw         []byte
		Pairs       []pair
		Room        []int
	}
	room := []int{1, 2, 3}
	got := row{Name: "old", Stays: "stays", Raw: []byte("old"), Pairs: []pair{{1, 2}, {3, 4}}, Room: room[:0]}
	raw := got.Raw
	if err := (codec.JSON{}).Decode([]byte(`{"Room":[7],"Raw":"bmV3","Name":"new","Pairs":[{"B":5}]}`), &got); err != nil {
		t.Fatal(err)
	}
	want := row{Name: "new", Stays: "stays", Raw: []byte("new"), Pairs: []pair{{1, 5}}, Room: []int{7}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if string(raw) != "old" || room[0] != 1 {
		t.Errorf("the old values became %q and %v", raw, room)
	}
}

type (
	plainBase struct{ ID, Rev int }
	plainPage struct {
		plainBase
		Title string
	}
	plainShelf struct {
		plainPage
		Pages []plainPage
	}
)

// TestFastPathEmbedded: the fields of an embedded struct are those of the struct around it, also if its
// type is not exported.
func TestFastPathEmbedded(t *testing.T) {
	page := plainPage{plainBase{1, 2}, "a"}
	shelf := plainShelf{page, []plainPage{page, {}}}
	const want = `{"ID":1,"Rev":2,"Title":"a","Pages":[{"ID":1,"Rev":2,"Title":"a"},{"ID":0,"Rev":0,"Title":""}]}`
	if got := encode(t, codec.JSON{}, shelf).String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for _, c := range codecs {
		var got plainShelf
		if err := encode(t, c, shelf).Decode(&got); err != nil || !reflect.DeepEqual(got, shelf) {
			t.Errorf("%s: got %+v, %v, want %+v", c.Name(), got, err, shelf)
		}
	}
}

// FuzzFastPathJSON compares the fast path for decoding a struct with the general one.
func FuzzFastPathJSON(f *testing.F) {
	rows := []plainRow{{}, {
		Name: "a", N: -1, I8: 1, U16: 500, U64: math.MaxUint64, F32: 1.5, F64: -0.1, OK: true, Raw: []byte("raw"),
		List: []int64{1, -70000}, Rows: []struct{ S plainText }{{"x"}, {""}},
	}}
	for _, row := range rows {
		f.Add(encode(f, codec.JSON{}, row).Bytes())
	}
	f.Add(encode(f, codec.JSON{}, sampleOrder).Bytes())
	f.Add([]byte(`{"1":1,"-0":2,"1.0":3,"01":4,"\u0031":5}`))
	f.Add([]byte(`[1, -0 ,2.50,1e2,16777217.0000001,18446744073709551615,null]`))
	for _, seed := range jsonSeeds {
		f.Add([]byte(seed))
	}
	f.Add([]byte(`{"N":1,"N":null,"n":2,"Sum":[1, 2,3,4],"Sum":"AAECAw==","List":null,"x":{"y":["\ud800"]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, of := range []reflect.Type{
			reflect.TypeFor[plainRow](), reflect.TypeFor[[]float64](), reflect.TypeFor[int64](), reflect.TypeFor[plainText](),
			reflect.TypeFor[[]byte](), reflect.TypeFor[[2]byte](), reflect.TypeFor[float32](), reflect.TypeFor[uint8](),
			reflect.TypeFor[bool](), reflect.TypeFor[time.Time](), reflect.TypeFor[[]struct{ A, B []string }](),
			reflect.TypeFor[struct {
				P **int `json:"n,omitempty"`
				Q *struct{ A []*string }
			}](),
			reflect.TypeFor[plainOrder](), reflect.TypeFor[map[string]int](), reflect.TypeFor[map[int8]any](), reflect.TypeFor[[2]int](),
		} {
			sameAsGeneral(t, codec.JSON{}, data, of)
		}
		sameAsElementwise(t, codec.JSON{}, data)
	})
}
