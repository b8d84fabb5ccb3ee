package codec_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

var numericSlices = []any{
	[]int{math.MinInt, -25, 0, math.MaxInt}, []int8{math.MinInt8, math.MaxInt8}, []int16{math.MinInt16, math.MaxInt16},
	[]int32{math.MinInt32, math.MaxInt32}, []int64{math.MinInt64, math.MaxInt64}, []uint{0, math.MaxUint},
	[]uint16{23, 24, 255, 256, math.MaxUint16}, []uint32{65536, math.MaxUint32}, []uint64{1e19, math.MaxUint64},
	[]float32{0.1, -math.MaxFloat32, math.SmallestNonzeroFloat32}, []float64{0.1, -math.MaxFloat64, math.SmallestNonzeroFloat64},
	plainVector{0.5}, []plainCount{-1},
}

// TestPayloadsStayOnFastPath guards the speed of typical values. Falling back gives the same
// results, so no other test would notice.
func TestPayloadsStayOnFastPath(t *testing.T) {
	for _, c := range codecs {
		for _, v := range append([]any{sampleOrder, plainOrder{}, []plainOrder{sampleOrder}, order{}}, numericSlices...) {
			if !codec.StaysOnTypedPath(c, v) {
				t.Errorf("%s: %T takes the general path", c.Name(), v)
			}
			got := reflect.New(reflect.TypeOf(v))
			if err := encode(t, c, v).Decode(got.Interface()); err != nil || !reflect.DeepEqual(got.Elem().Interface(), v) {
				t.Errorf("%s: got %v, %v, want %v", c.Name(), got.Elem(), err, v)
			}
		}
	}
}

// sameAsElementwise decodes data into each type of numeric slice. The general path shares the
// typed loops, except for a slice that is not empty, so that is the reference.
func sameAsElementwise(t testing.TB, c codec.Codec, data []byte) {
	t.Helper()
	for _, sample := range numericSlices {
		of := reflect.TypeOf(sample)
		got, general, want := reflect.New(of), reflect.New(of), reflect.New(of)
		want.Elem().Set(reflect.MakeSlice(of, 1, 1))
		wantErr := codec.DecodeGeneral(c, data, want.Interface(), false)
		for v, err := range map[reflect.Value]error{
			got:     errors.Unwrap(c.Decode(data, got.Interface())),
			general: codec.DecodeGeneral(c, data, general.Interface(), false),
		} {
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !identical(v, want) {
				t.Fatalf("%q into %v: got %v, %v, want %v, %v", data, of, v.Elem(), err, want.Elem(), wantErr)
			}
		}
	}
}

// TestNumberForms puts each form of a number, and some other items, into each numeric slice.
func TestNumberForms(t *testing.T) {
	inCBOR := []string{
		"\xf9\x3c\x00", "\xf9\x80\x00", "\xf9\x7c\x00", "\xf9\x7e\x00", "\xf9\x00\x01", "\xfa\x7f\x80\x00\x01", "\xfa\xff\x80\x00\x00",
		"\xfa\x00\x00", "\x18\x01", "\x1b\x00", "\x1c", "\xc2\x41\x01", "\xc6\x01", "\xf6", "\xf7", "\xf5", "\x611", "\x81\x01", "",
	}
	for _, f := range []float64{
		2, 0.1, math.Copysign(0, -1), math.NaN(), math.Inf(-1), math.MaxFloat32, math.Nextafter(math.MaxFloat32, math.Inf(1)), 1e300, 1e-300,
	} {
		inCBOR = append(inCBOR, string(encode(t, codec.CBOR{}, f).Bytes()))
	}
	inJSON := strings.Fields(`-0 -0.0 2.0 2e0 2E+1 0.1 1e39 1e400 1e-400 3.4028235e38 3.4028236e38 01 - 1. .5 1e 1e+ +1 1, ,1 null "1" [1] true`)
	for _, bits := range []uint{0, 7, 8, 15, 16, 24, 31, 32, 53, 63, 64} {
		for _, delta := range []int64{-1, 0, 1} {
			n := new(big.Int).Add(new(big.Int).Lsh(big.NewInt(1), bits), big.NewInt(delta))
			for _, n := range []*big.Int{n, new(big.Int).Neg(n)} {
				inJSON, inCBOR = append(inJSON, n.String()), append(inCBOR, string(encode(t, codec.CBOR{}, n).Bytes()))
			}
		}
	}
	for _, item := range inCBOR {
		sameAsElementwise(t, codec.CBOR{}, []byte("\x82\x01"+item))
	}
	for _, item := range inJSON {
		sameAsElementwise(t, codec.JSON{}, []byte("[ 1 ,\n"+item+" ]"))
	}
}

// TestDecimalRounding compares the parsing of decimals with strconv. Numbers next to the midpoint of
// two float32 values are the ones that rounding twice would get wrong.
func TestDecimalRounding(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		low := rapid.Float32Range(0.001, 1e9).Draw(rt, "float")
		middle := (float64(low) + float64(math.Nextafter32(low, math.MaxFloat32))) / 2
		for decimals := range 20 {
			text := strconv.FormatFloat(-middle, 'f', decimals, 64)
			want32, _ := strconv.ParseFloat(text, 32)
			want64, _ := strconv.ParseFloat(text, 64)
			var got32 []float32
			var got64 float64
			err := errors.Join(codec.JSON{}.Decode([]byte("["+text+"]"), &got32), codec.JSON{}.Decode([]byte(text), &got64))
			if err != nil || got32[0] != float32(want32) || got64 != want64 {
				rt.Fatalf("%s: got %v, %v, %v, want %v, %v", text, got32, got64, err, float32(want32), want64)
			}
		}
	})
}

// TestSignalingNaN: a float32 keeps its bits wherever it is, as with the library.
func TestSignalingNaN(t *testing.T) {
	type celsius float32
	nan := math.Float32frombits(0x7f800001)
	lib, err := cbor.EncOptions{NaNConvert: cbor.NaNConvertNone}.EncMode()
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range []any{nan, []float32{nan}, []celsius{celsius(nan)}, map[string]float32{"": nan}} {
		want, err := lib.Marshal(v)
		if got := encode(t, codec.CBOR{}, v).Bytes(); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%T: got %x, want %x, %v", v, got, want, err)
		}
	}
}

// TestFastPathMapKeys covers keys that are repeated, out of range or in another form.
func TestFastPathMapKeys(t *testing.T) {
	for c, inputs := range map[codec.Codec][]string{
		codec.CBOR{}: {
			"\xa2\x61a\x01\x61a\x02", "\xa2\x61b\x01\x61a\x02", "\xa2\x01\x01\x18\x01\x02", "\xa2\x01\x01\x611\x02", "\xa1\x18\x80\x01",
			"\xa1\x20\x01", "\xa1\x61\xff\x01", "\xa1\x41a\x01", "\xa1\xf6\x01", "\xa1\x61a\xf6", "\xba\x00\x3f\xff\xff\x01\x01",
		},
		codec.JSON{}: {
			`{"a":1,"a":2}`, `{"1":1,"1":2}`, `{"1":1,"1.0":2}`, `{"128":1}`, `{"-0":1}`, `{"":1}`, `{" 1":1}`, `{"\u0031":1}`,
			`{"\ud800":1}`, `{"a":null}`, `{1:1}`, `{"a":1,}`, `{"a"1}`, `{"a":`, `{`,
		},
	} {
		for _, data := range inputs {
			for _, m := range []any{map[string]int{}, map[int8]int{}, map[uint]*int{}, map[plainText]any{}} {
				sameAsGeneral(t, c, []byte(data), reflect.TypeOf(m))
			}
		}
	}
}

// TestFastPathDepthOfAny: the levels of a type and those of the value in its any add up.
func TestFastPathDepthOfAny(t *testing.T) {
	type holder struct{ M map[string]any }
	for _, c := range codecs {
		for depth, want := range map[int]error{codec.MaxDepth - 2: nil, codec.MaxDepth - 1: codec.ErrDepth} {
			var tree any
			data := []byte(`{"M":{"k":` + strings.Repeat("[", depth) + "null" + strings.Repeat("]", depth) + "}}")
			if c.Name() == "cbor" {
				data = []byte("\xa1\x61M\xa1\x61k" + strings.Repeat("\x81", depth) + "\xf6")
			}
			for range depth {
				tree = []any{tree}
			}
			if _, err := c.Append(nil, holder{map[string]any{"k": tree}}); !errors.Is(err, want) {
				t.Errorf("encode %d levels as %s: %v", depth, c.Name(), err)
			}
			if err := c.Decode(data, new(holder)); !errors.Is(err, want) {
				t.Errorf("decode %d levels of %s: %v", depth, c.Name(), err)
			}
		}
		cyclic := holder{map[string]any{}}
		cyclic.M["a"], cyclic.M["b"] = cyclic.M, cyclic.M
		if _, err := c.Append(nil, cyclic); !errors.Is(err, codec.ErrDepth) {
			t.Errorf("a cycle as %s: %v", c.Name(), err)
		}
	}
}

// allocated returns the fewest bytes that f allocates in a few runs.
func allocated(t *testing.T, f func()) int {
	t.Helper()
	fewest := math.MaxInt
	for range 5 {
		fewest = min(fewest, allocs.Bytes(t, f))
	}
	return fewest
}

// TestBytesAreCopiedOnce: in CBOR, large bytes get memory of their own size and no other.
func TestBytesAreCopiedOnce(t *testing.T) {
	const slack = 16 << 10 // large allocations are rounded up to pages
	for _, size := range []int{64_000, 64 << 10, 300_000, 1 << 20} {
		in := bytes.Repeat([]byte{7}, size)
		var v codec.Value
		var out []byte
		var err error
		encoding := allocated(t, func() { v = encode(t, codec.CBOR{}, in) })
		decoding := allocated(t, func() { err = v.DecodeArgument(&out) })
		if encoding > size+slack || decoding > size+slack {
			t.Errorf("%d bytes: encoding allocates %d, decoding %d", size, encoding, decoding)
		}
		if clear(v.Bytes()); err != nil || !bytes.Equal(out, in) {
			t.Errorf("%d bytes: the result differs or aliases the input; error %v", size, err)
		}
	}
}

// TestLongListsGrowLittle: the output of a long list is not copied again and again as it grows.
func TestLongListsGrowLittle(t *testing.T) {
	const n = 50_000
	for _, c := range codecs {
		for _, v := range []any{
			slices.Repeat([]float32{0.123}, n), slices.Repeat([]float64{0.123}, n), slices.Repeat([]int{70000}, n),
			slices.Repeat([]owner{{"name", 1}}, n),
		} {
			size := len(encode(t, c, v).Bytes())
			// append alone allocates five times the size, and the race detector doubles any figure.
			if got := allocated(t, func() { encode(t, c, v) }); got > 4*size {
				t.Errorf("%T as %s: %d bytes allocated for %d", v, c.Name(), got, size)
			}
		}
	}
}

// TestRepeatedStrings: rows share equal strings, and keep those that only resemble each other.
func TestRepeatedStrings(t *testing.T) {
	type row struct{ Status string }
	same := slices.Repeat([]row{{"shipped"}}, 1000)
	similar := []row{{"a1-2z"}, {"a3-4z"}, {"a1-2z"}, {"a3-4z"}}
	for _, c := range codecs {
		for _, rows := range [][]row{same, similar} {
			var got []row
			var err error
			v := encode(t, c, rows)
			allocations := fewestAllocs(t, func() {
				got = nil
				err = v.Decode(&got)
			})
			if err != nil || !slices.Equal(got, rows) || allocations > 30 {
				t.Errorf("%s: %d rows, equal %t, %v allocations, error %v", c.Name(), len(got), slices.Equal(got, rows), allocations, err)
			}
		}
	}
}

// TestInvalidByteAnywhere: text is validated in words that overlap, and none may be left out.
func TestInvalidByteAnywhere(t *testing.T) {
	for n := 1; n <= 70; n++ {
		for i := range n {
			text := []byte(strings.Repeat("a", n))
			data := encode(t, codec.CBOR{}, string(text)).Bytes()
			text[i], data[len(data)-n+i] = 0x80, 0x80
			_, err := codec.CBOR{}.Append(nil, string(text))
			if err == nil || (codec.CBOR{}).Decode(data, new(string)) == nil {
				t.Fatalf("%q is accepted", text)
			}
		}
	}
}
