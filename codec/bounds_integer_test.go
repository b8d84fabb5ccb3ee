package codec_test

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
)

type (
	namedInt8   int8
	namedInt64  int64
	namedUint8  uint8
	namedUint64 uint64
)

// An integerRange is an integer type with its least and greatest values.
type integerRange struct {
	typ      reflect.Type
	min, max *big.Int
}

func rangeOf[T any](least int64, greatest uint64) integerRange {
	return integerRange{reflect.TypeFor[T](), big.NewInt(least), new(big.Int).SetUint64(greatest)}
}

var integerRanges = []integerRange{
	rangeOf[int8](math.MinInt8, math.MaxInt8),
	rangeOf[int16](math.MinInt16, math.MaxInt16),
	rangeOf[int32](math.MinInt32, math.MaxInt32),
	rangeOf[int64](math.MinInt64, math.MaxInt64),
	rangeOf[int](math.MinInt, math.MaxInt),
	rangeOf[uint8](0, math.MaxUint8),
	rangeOf[uint16](0, math.MaxUint16),
	rangeOf[uint32](0, math.MaxUint32),
	rangeOf[uint64](0, math.MaxUint64),
	rangeOf[uint](0, math.MaxUint),
	rangeOf[uintptr](0, math.MaxUint),
	rangeOf[namedInt8](math.MinInt8, math.MaxInt8),
	rangeOf[namedInt64](math.MinInt64, math.MaxInt64),
	rangeOf[namedUint8](0, math.MaxUint8),
	rangeOf[namedUint64](0, math.MaxUint64),
	rangeOf[time.Duration](math.MinInt64, math.MaxInt64),
}

// edges returns the numbers on both sides of each end of r, and some that would wrap into r in 64-bit arithmetic.
func (r integerRange) edges() []*big.Int {
	one := big.NewInt(1)
	return []*big.Int{
		new(big.Int).Sub(r.min, one), r.min,
		r.max, new(big.Int).Add(r.max, one),
		powerOfTwo(64, -1), powerOfTwo(64, 1),
		negated(powerOfTwo(64, 0)), negated(powerOfTwo(64, 1)),
	}
}

// want returns n as a value of r's type, or rejected.
func (r integerRange) want(n *big.Int) any {
	switch {
	case n.Cmp(r.min) < 0 || n.Cmp(r.max) > 0:
		return rejected
	case n.Sign() < 0:
		return reflect.ValueOf(n.Int64()).Convert(r.typ).Interface()
	}
	return reflect.ValueOf(n.Uint64()).Convert(r.typ).Interface()
}

// forEachEdge calls check for the edges of each range, in one subtest per range.
func forEachEdge(t *testing.T, ranges []integerRange, check func(t *testing.T, typ reflect.Type, n *big.Int, want any)) {
	for _, r := range ranges {
		t.Run(r.typ.Name(), func(t *testing.T) {
			for _, n := range r.edges() {
				check(t, r.typ, n, r.want(n))
			}
		})
	}
}

func TestIntegerBounds(t *testing.T) {
	forEachEdge(t, integerRanges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		checkBound(t, typ, jsonInput("%d", n), want)
		checkBound(t, typ, cborInput(n), want)
		checkBound(t, typ, decimalInput(n, 0), want)
	})
}

func TestIntegerBoundsInFloatNotation(t *testing.T) {
	forEachEdge(t, integerRanges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		if want != rejected && n.BitLen() > 53 {
			return // TestIntegerBoundsOfFloatPrecision covers these
		}
		checkBound(t, typ, jsonInput("%d.0", n), want)
		checkBound(t, typ, jsonInput("%de0", n), want)
		if f, accuracy := n.Float64(); accuracy == big.Exact {
			checkBound(t, typ, cborInput(f), want)
		}
	})
}

// TestIntegerBoundsOfFloatPrecision checks that rounding to a float never turns a number into another integer.
func TestIntegerBoundsOfFloatPrecision(t *testing.T) {
	checkBounds[int64](t, []boundCase{
		{jsonInput("9007199254740992.0"), int64(1 << 53)},
		{jsonInput("9007199254740993.0"), rejected},
		{jsonInput("-9007199254740992.0"), int64(-1 << 53)},
		{jsonInput("-9007199254740993.0"), rejected},
		{jsonInput("1.00000000000000000001"), rejected},
		{jsonInput("1e-400"), rejected},
		{jsonInput("1e400"), rejected},
		{jsonInput("9e18"), int64(9e18)},
		{jsonInput("1e19"), rejected},
		{cborInput(float64(1 << 53)), int64(1 << 53)},
		{cborInput(float64(-1 << 53)), int64(-1 << 53)},
		{cborInput(float64(1234567890123456768)), rejected}, // prints as 1234567890123456800
		{cborInput(math.Nextafter(1, 2)), rejected},
		{cborInput(math.Nextafter(-1, 0)), rejected},
		{cborInput(math.Inf(1)), rejected},
		{cborInput(math.Inf(-1)), rejected},
		{cborInput(math.NaN()), rejected},
	})
	checkBounds[uint64](t, []boundCase{
		{jsonInput("-0"), uint64(0)},
		{jsonInput("-0.0"), uint64(0)},
		{jsonInput("1e19"), uint64(1e19)},
		{jsonInput("2e19"), rejected},
		{cborInput(math.Copysign(0, -1)), uint64(0)},
		{cborInput(1e19), uint64(1e19)},
		{cborInput(2e19), rejected},
	})
	checkBounds[int8](t, []boundCase{
		{cborInput(float32(127)), int8(127)},
		{cborInput(float32(128)), rejected},
		{fromHex("f9 d800"), int8(-128)}, // float16
		{fromHex("f9 d808"), rejected},   // -129
	})
}

func TestIntegerBoundsInQuotedFields(t *testing.T) {
	forEachEdge(t, integerRanges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		if typ.Kind() == reflect.Uintptr {
			return // the codecs ignore the option for this kind
		}
		for _, input := range append(textInputs(n.String()), jsonInput("%d", n), cborInput(n)) {
			checkBoundAt(t, inQuotedField, typ, input, want)
		}
	})
}

// An enumKey has a JSON method, which the digits of a map key bypass.
type enumKey int8

func (*enumKey) UnmarshalJSON([]byte) error { return errors.New("want the name of a constant") }

func TestIntegerBoundsInMapKeys(t *testing.T) {
	ranges := append(slices.Clone(integerRanges), rangeOf[enumKey](math.MinInt8, math.MaxInt8))
	forEachEdge(t, ranges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		for _, key := range append(textInputs(n.String()), cborInput(n)) {
			checkKeyBound(t, typ, key, want)
		}
	})
}

// checkKeyBound decodes an object with one key into a map whose keys have the type typ.
func checkKeyBound(t *testing.T, typ reflect.Type, key codec.Value, want any) {
	t.Helper()
	object := jsonInput("{%s:true}", key.Bytes())
	if key.Codec() == (codec.CBOR{}) {
		object = codec.Raw(codec.CBOR{}, slices.Concat([]byte{0xa1}, key.Bytes(), []byte{0xf5}))
	}
	asKey := atTopLevel
	asKey.outer = func(t reflect.Type) reflect.Type { return reflect.MapOf(t, reflect.TypeFor[bool]()) }
	asKey.inner = func(v reflect.Value) reflect.Value { return v.MapKeys()[0] }
	checkBoundAt(t, asKey, typ, object, want)
}

// TestIntegerBoundsInLongerLists puts the number last, after a loop over the elements has accepted others.
func TestIntegerBoundsInLongerLists(t *testing.T) {
	last := atTopLevel
	last.outer = reflect.SliceOf
	last.inner = func(v reflect.Value) reflect.Value { return v.Index(2) }
	forEachEdge(t, integerRanges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		checkBoundAt(t, last, typ, jsonInput("[0, 1, %d]", n), want)
		checkBoundAt(t, last, typ, cborInput([]any{0, 1, n}), want)
		if typ.Kind() == reflect.Uint8 {
			checkBoundAt(t, last, typ, jsonInput(`{"type":"Buffer","data":[0,1,%d]}`, n), want)
		}
	})
}

// integerArrays describes the typed arrays of RFC 8746 that hold integers.
var integerArrays = []struct {
	bigEndianTag, littleEndianTag uint64
	elements                      integerRange
}{
	{64, 68, rangeOf[uint8](0, math.MaxUint8)}, // 68 is the clamped variant
	{65, 69, rangeOf[uint16](0, math.MaxUint16)},
	{66, 70, rangeOf[uint32](0, math.MaxUint32)},
	{67, 71, rangeOf[uint64](0, math.MaxUint64)},
	{72, 72, rangeOf[int8](math.MinInt8, math.MaxInt8)},
	{73, 77, rangeOf[int16](math.MinInt16, math.MaxInt16)},
	{74, 78, rangeOf[int32](math.MinInt32, math.MaxInt32)},
	{75, 79, rangeOf[int64](math.MinInt64, math.MaxInt64)},
}

func TestIntegerBoundsInTypedArrays(t *testing.T) {
	forEachEdge(t, integerRanges, func(t *testing.T, typ reflect.Type, n *big.Int, want any) {
		for _, array := range integerArrays {
			if array.elements.want(n) == rejected {
				continue
			}
			element := array.elements.typ
			twosComplement := new(big.Int).Mod(n, powerOfTwo(element.Bits(), 0))
			bigEndian := twosComplement.FillBytes(make([]byte, element.Size()))
			checkTypedArrayBound(t, typ, array.bigEndianTag, array.littleEndianTag, bigEndian, want)
		}
	})
}

// checkTypedArrayBound decodes a typed array with one element, in both byte orders, into a slice and an array of typ.
func checkTypedArrayBound(t *testing.T, typ reflect.Type, bigEndianTag, littleEndianTag uint64, bigEndian []byte, want any) {
	t.Helper()
	littleEndian := slices.Clone(bigEndian)
	slices.Reverse(littleEndian)
	for _, array := range []cbor.Tag{{Number: bigEndianTag, Content: bigEndian}, {Number: littleEndianTag, Content: littleEndian}} {
		for _, p := range []position{inSlice, inArray} {
			p.cborPrefix = "" // the typed array is the list
			checkBoundAt(t, p, typ, cborInput(array), want)
		}
	}
}

func TestIntegerBoundsOfUntypedKinds(t *testing.T) {
	for _, test := range []struct {
		n    *big.Int
		want any
	}{
		{negated(powerOfTwo(64, 1)), negated(powerOfTwo(64, 1))},
		{negated(powerOfTwo(64, 0)), negated(powerOfTwo(64, 0))},
		{negated(powerOfTwo(63, 1)), negated(powerOfTwo(63, 1))},
		{negated(powerOfTwo(63, 0)), int64(math.MinInt64)},
		{powerOfTwo(63, -1), int64(math.MaxInt64)},
		{powerOfTwo(63, 0), uint64(1 << 63)},
		{powerOfTwo(64, -1), uint64(math.MaxUint64)},
		{powerOfTwo(64, 0), powerOfTwo(64, 0)},
	} {
		for _, input := range []codec.Value{jsonInput("%d", test.n), cborInput(test.n), bignumInput(test.n), decimalInput(test.n, 0)} {
			checkBound(t, reflect.TypeFor[any](), input, test.want)
			checkBound(t, reflect.TypeFor[*big.Int](), input, test.n)
			checkBound(t, reflect.TypeFor[json.Number](), input, json.Number(test.n.String()))
		}
	}
}

// bignumInput returns n as a bignum of CBOR, even if it has a shorter form.
func bignumInput(n *big.Int) codec.Value {
	if n.Sign() < 0 {
		return cborInput(cbor.Tag{Number: 3, Content: new(big.Int).Not(n).Bytes()})
	}
	return cborInput(cbor.Tag{Number: 2, Content: n.Bytes()})
}

// TestBigIntegerBounds uses few positions, because converting so many digits is slow.
func TestBigIntegerBounds(t *testing.T) {
	const maxDigits = 9865
	greatest := powerOfTwo(codec.MaxIntBits, -1)
	least := negated(powerOfTwo(codec.MaxIntBits, 0))
	tooGreat := powerOfTwo(codec.MaxIntBits, 0)
	tooSmall := negated(powerOfTwo(codec.MaxIntBits, 1))
	tooLong := new(big.Int).Exp(big.NewInt(10), big.NewInt(maxDigits), nil)
	for _, n := range []*big.Int{greatest, least} {
		for _, input := range []codec.Value{jsonInput("%d", n), cborInput(n), decimalInput(n, 0)} {
			checkBoundAt(t, inField, reflect.TypeFor[any](), input, n)
			checkBoundAt(t, inField, reflect.TypeFor[*big.Int](), input, n)
			checkBoundAt(t, inField, reflect.TypeFor[json.Number](), input, json.Number(n.String()))
		}
	}
	for _, n := range []*big.Int{tooGreat, tooSmall} {
		checkBoundAt(t, inField, reflect.TypeFor[any](), jsonInput("%d", n), rejected)
	}
	// For a declared type, JSON limits the digits and not the bits.
	for _, input := range []codec.Value{
		jsonInput("%d", tooLong), jsonInput("-%d", tooLong),
		cborInput(tooGreat), cborInput(tooSmall),
		decimalInput(tooGreat, 0), decimalInput(tooSmall, 0),
	} {
		checkBound(t, reflect.TypeFor[any](), input, rejected)
		checkBound(t, reflect.TypeFor[*big.Int](), input, rejected)
		checkBound(t, reflect.TypeFor[json.Number](), input, rejected)
	}
	checkBounds[*big.Int](t, []boundCase{
		{jsonInput("1.5"), rejected},
		{cborInput(1.5), rejected},
	})
}
