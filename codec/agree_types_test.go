package codec_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/mpreg/mpreg/codec"
)

// Types with methods of their own, for TestCodecsAgree.
type (
	byPointer struct{ members []string } // its methods are on the pointer
	byBoth    struct{ a, b int }         // its text is not its JSON
	shade     int                        // it has text only, on the pointer
	Inner     struct {
		Depth int `json:"depth"`
		Note  string
	}
	embeds struct {
		Inner
		*Outer
		Note  string // hides Inner's
		Width float64
	}
	Outer struct {
		Height *float32 `json:"height"`
		Tags   []string `json:"tags,omitempty"`
	}
	options struct {
		N       int           `json:"n,string"`
		S       string        `json:"s,string"`
		B       *bool         `json:"b,string"`
		Empty   []int         `json:"empty,omitempty"`
		Zero    time.Time     `json:"zero,omitzero"`
		Renamed int           `cbor:"in_cbor" json:"in_json"`
		Number  int           `cbor:"7,keyasint" json:"seven"`
		Wait    time.Duration `json:"wait"`
	}
	asArray struct {
		_ struct{} `cbor:",toarray"`
		A int
		B string
	}
	holder struct {
		Err  error
		Any  any
		Many []any
	}
)

func (p *byPointer) MarshalJSON() ([]byte, error)    { return json.Marshal(p.members) }
func (p *byPointer) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &p.members) }

func (b byBoth) MarshalJSON() ([]byte, error) { return json.Marshal([]int{b.a, b.b}) }
func (b *byBoth) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, &[]*int{&b.a, &b.b})
}
func (b byBoth) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%d/%d", b.a, b.b), nil }
func (b *byBoth) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%d/%d", &b.a, &b.b)
	return err
}

func (s *shade) MarshalText() ([]byte, error) { return []byte(strings.Repeat("+", int(*s))), nil }
func (s *shade) UnmarshalText(text []byte) error {
	if strings.Trim(string(text), "+") != "" {
		return errors.New("no shade")
	}
	*s = shade(len(text))
	return nil
}

// plainLeaves are types that every codec writes in the same way.
var plainLeaves = []reflect.Type{
	reflect.TypeFor[bool](), reflect.TypeFor[int](), reflect.TypeFor[int8](), reflect.TypeFor[int16](), reflect.TypeFor[int32](),
	reflect.TypeFor[int64](), reflect.TypeFor[uint](), reflect.TypeFor[uint8](), reflect.TypeFor[uint32](), reflect.TypeFor[uint64](),
	reflect.TypeFor[float32](), reflect.TypeFor[float64](), reflect.TypeFor[string](), reflect.TypeFor[plainText](),
	reflect.TypeFor[plainCount](), reflect.TypeFor[time.Duration](), reflect.TypeFor[struct{}](), reflect.TypeFor[big.Int](),
	reflect.TypeFor[json.Number](),
}

// leaves are all types that types are made of.
var leaves = append([]reflect.Type{
	reflect.TypeFor[[]byte](), reflect.TypeFor[[3]byte](), reflect.TypeFor[[0]byte](), reflect.TypeFor[time.Time](),
	reflect.TypeFor[*big.Int](), reflect.TypeFor[netip.Addr](), reflect.TypeFor[json.RawMessage](),
	reflect.TypeFor[codec.Value](), reflect.TypeFor[any](), reflect.TypeFor[error](), reflect.TypeFor[byPointer](), reflect.TypeFor[byBoth](),
	reflect.TypeFor[shade](), reflect.TypeFor[mood](), reflect.TypeFor[level](), reflect.TypeFor[embeds](), reflect.TypeFor[options](),
	reflect.TypeFor[asArray](), reflect.TypeFor[holder](), reflect.TypeFor[rand.PCG](), reflect.TypeFor[url.Userinfo](),
}, plainLeaves...)

// sameLeaves are types of which both codecs write the same document.
var sameLeaves = []reflect.Type{
	reflect.TypeFor[bool](), reflect.TypeFor[int](), reflect.TypeFor[uint64](), reflect.TypeFor[float32](), reflect.TypeFor[float64](),
	reflect.TypeFor[plainText](), reflect.TypeFor[time.Duration](), reflect.TypeFor[struct{}](), reflect.TypeFor[*big.Int](),
	reflect.TypeFor[[]byte](), reflect.TypeFor[time.Time](), reflect.TypeFor[json.RawMessage](), reflect.TypeFor[codec.Value](),
	reflect.TypeFor[any](), reflect.TypeFor[error](), reflect.TypeFor[byPointer](), reflect.TypeFor[byBoth](), reflect.TypeFor[shade](),
	reflect.TypeFor[mood](), reflect.TypeFor[embeds](), reflect.TypeFor[holder](), reflect.TypeFor[rand.PCG](), reflect.TypeFor[url.Userinfo](),
}

var keyTypes = []reflect.Type{
	reflect.TypeFor[string](), reflect.TypeFor[plainText](), reflect.TypeFor[int](), reflect.TypeFor[uint16](), reflect.TypeFor[int64](),
	reflect.TypeFor[netip.Addr](), reflect.TypeFor[level](), reflect.TypeFor[time.Duration](),
}

// typeOf returns a random type of up to depth levels above the leaves.
func typeOf(r *rand.Rand, depth int, leaves []reflect.Type) reflect.Type {
	if depth == 0 || r.IntN(4) == 0 {
		return leaves[r.IntN(len(leaves))]
	}
	elem := typeOf(r, depth-1, leaves)
	switch r.IntN(6) {
	case 0:
		if elem.Kind() == reflect.Pointer || elem.Kind() == reflect.Interface {
			return elem // a pointer to nil arrives as nil
		}
		return reflect.PointerTo(elem)
	case 1:
		return reflect.SliceOf(elem)
	case 2:
		return reflect.ArrayOf(r.IntN(4), elem)
	case 3:
		return reflect.MapOf(keyTypes[r.IntN(len(keyTypes))], elem)
	}
	fields := []reflect.StructField{{Name: "A", Type: elem, Tag: `json:"a"`}}
	for i := range r.IntN(4) {
		fields = append(fields, reflect.StructField{
			Name: string(rune('B' + i)), Type: typeOf(r, depth-1, leaves),
			Tag: []reflect.StructTag{"", `json:"long name"`, `json:",omitempty"`, `json:",omitzero"`, `cbor:"x"`}[i],
		})
	}
	return reflect.StructOf(fields)
}

// randomize sets v to a random value that JSON can carry.
func randomize(r *rand.Rand, v reflect.Value) {
	if own := specialValue(r, v.Type()); own != nil {
		v.Set(reflect.ValueOf(own))
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(r.IntN(2) == 0)
	case reflect.String:
		v.SetString([]string{"", "text", "5", "null", `"quoted"`, "\u2028<é😀>\x00", "-1.5"}[r.IntN(7)])
	case reflect.Float32, reflect.Float64:
		v.SetFloat(float64(float32([]float64{0, 1, -2, 0.1, 1e20, 1e25, -3.5e-10, r.NormFloat64()}[r.IntN(8)])))
	case reflect.Pointer:
		if r.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			for randomize(r, v.Elem()); isNull(v.Elem()); { // a pointer to nil arrives as nil
				randomize(r, v.Elem())
			}
		}
	case reflect.Slice:
		if n := r.IntN(4) - 1; n >= 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			randomize(r, v.Index(i))
		}
	case reflect.Map:
		if n := r.IntN(4) - 1; n >= 0 {
			v.Set(reflect.MakeMap(v.Type()))
			for range n {
				key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
				randomize(r, key)
				randomize(r, elem)
				v.SetMapIndex(key, elem)
			}
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				randomize(r, v.Field(i))
			}
			if k := v.Field(i).Kind(); (k == reflect.Slice || k == reflect.Map) && v.Field(i).Len() == 0 &&
				strings.Contains(string(v.Type().Field(i).Tag), "omitempty") {
				v.Field(i).SetZero() // an empty list is not written
			}
		}
		switch x := v.Addr().Interface().(type) {
		case *embeds:
			x.Inner.Note = "" // the outer one hides it
		case *options:
			// CBOR has this text as it is, and JSON with quotes: after JSON, quotes of its
			// own can't be told from those.
			x.S = strings.Trim(x.S, `"`)
		}
	default:
		shift := r.IntN(64)
		if v.CanInt() {
			v.SetInt(int64(r.Uint64()) >> shift)
		} else {
			v.SetUint(r.Uint64() >> shift)
		}
	}
}

// specialValue returns a random value of a type that is not made by its kind, else nil.
func specialValue(r *rand.Rand, t reflect.Type) any {
	switch t {
	case reflect.TypeFor[time.Time]():
		if r.IntN(4) == 0 {
			return time.Time{}
		}
		return time.Unix(r.Int64N(1<<33)*int64(r.IntN(2)), int64(r.IntN(1e9))).In(time.FixedZone("", r.IntN(24)*3600-43200))
	case reflect.TypeFor[big.Int]():
		return *new(big.Int).Mul(big.NewInt(r.Int64()-math.MaxInt64/2), big.NewInt(int64(r.Uint64()>>r.IntN(64))))
	case reflect.TypeFor[netip.Addr]():
		return netip.AddrFrom4([4]byte{10, 0, byte(r.IntN(256)), byte(r.IntN(3))})
	case reflect.TypeFor[json.Number]():
		return json.Number([]string{"1", "1.0", "-2.5e-3", "123456789012345678901234567890"}[r.IntN(4)])
	case reflect.TypeFor[json.RawMessage]():
		return []json.RawMessage{nil, []byte("1"), []byte("1.0"), []byte(`{"a":[null]}`), []byte(`"x"`)}[r.IntN(5)]
	case reflect.TypeFor[rand.PCG]():
		return *rand.NewPCG(r.Uint64N(2), r.Uint64N(2))
	case reflect.TypeFor[url.Userinfo]():
		return *[]*url.Userinfo{new(url.Userinfo), url.User("me"), url.UserPassword("me", ""), url.UserPassword("", "secret")}[r.IntN(4)]
	case reflect.TypeFor[codec.Value]():
		return codec.Raw(codec.JSON{}, []byte([]string{"1", "1.0", `{"a":[null]}`, `"x"`}[r.IntN(4)]))
	case reflect.TypeFor[any]():
		return []any{true, "x", int64(-1), 1.0, 2.5, []any{nil, 3.0}, map[string]any{"k": 1e3}, uint64(math.MaxUint64)}[r.IntN(8)]
	case reflect.TypeFor[error]():
		return errors.New("disk full")
	case reflect.TypeFor[byPointer]():
		return byPointer{[]string{"a", "b"}[:r.IntN(3)]}
	case reflect.TypeFor[byBoth]():
		return byBoth{r.IntN(9), r.IntN(9)}
	case reflect.TypeFor[shade]():
		return shade(r.IntN(5))
	case reflect.TypeFor[mood]():
		return mood{r.IntN(2) == 0}
	case reflect.TypeFor[level]():
		return level(r.IntN(5))
	}
	return nil
}
