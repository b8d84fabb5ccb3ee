package codec_test

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"math/big"
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
)

type (
	namedFloat32 float32
	namedFloat64 float64
)

// A floatRange describes the ends of the float types of one size.
type floatRange struct {
	types         []reflect.Type
	smallest, max float64
	// overflow is halfway from max to the next power of two, and so the least number that rounds to infinity.
	overflow *big.Int
}

var (
	float32Range = floatRange{
		types:    []reflect.Type{reflect.TypeFor[float32](), reflect.TypeFor[namedFloat32]()},
		smallest: math.SmallestNonzeroFloat32,
		max:      math.MaxFloat32,
		overflow: new(big.Int).Sub(powerOfTwo(128, 0), powerOfTwo(103, 0)),
	}
	float64Range = floatRange{
		types:    []reflect.Type{reflect.TypeFor[float64](), reflect.TypeFor[namedFloat64]()},
		smallest: math.SmallestNonzeroFloat64,
		max:      math.MaxFloat64,
		overflow: new(big.Int).Sub(powerOfTwo(1024, 0), powerOfTwo(970, 0)),
	}
)

// aboveFloat32 is the least float64 that is too large for a float32.
var aboveFloat32 = math.Nextafter(math.MaxFloat32, math.Inf(1))

// A floatEnd is the positive or the negative end of a float type.
type floatEnd struct {
	floatRange
	typ  reflect.Type
	sign float64
}

// want returns a magnitude as a value of e's type and sign.
func (e floatEnd) want(magnitude float64) any {
	return reflect.ValueOf(e.sign * magnitude).Convert(e.typ).Interface()
}

// signed returns a magnitude with the sign of e.
func (e floatEnd) signed(magnitude *big.Int) *big.Int {
	return new(big.Int).Mul(magnitude, big.NewInt(int64(e.sign)))
}

// forEachEnd calls check for both ends of each type, in one subtest per type.
func forEachEnd(t *testing.T, ranges []floatRange, check func(t *testing.T, e floatEnd)) {
	for _, r := range ranges {
		for _, typ := range r.types {
			t.Run(typ.Name(), func(t *testing.T) {
				check(t, floatEnd{r, typ, 1})
				check(t, floatEnd{r, typ, -1})
			})
		}
	}
}

var floatRanges = []floatRange{float32Range, float64Range}

func TestFloatBoundsFromDigits(t *testing.T) {
	forEachEnd(t, floatRanges, func(t *testing.T, e floatEnd) {
		last := e.signed(new(big.Int).Sub(e.overflow, big.NewInt(1)))
		next := e.signed(e.overflow)
		for n, want := range map[*big.Int]any{last: e.want(e.max), next: rejected} {
			checkBound(t, e.typ, jsonInput("%d", n), want)
			checkBound(t, e.typ, jsonInput("%d.0", n), want)
			checkBound(t, e.typ, jsonInput("%d0e-1", n), want)
			checkBound(t, e.typ, decimalInput(n, 0), want)
			for _, text := range textInputs(n.String()) {
				checkBoundAt(t, inQuotedField, e.typ, text, want)
				checkKeyBound(t, e.typ, text, want)
			}
		}
		checkBound(t, e.typ, jsonInput("%g", e.sign*e.smallest), e.want(e.smallest))
		checkBound(t, e.typ, jsonInput("%ge-400", e.sign), e.want(0)) // underflow is rounding, and no error
	})
}

func TestFloatBoundsFromCBORFloats(t *testing.T) {
	forEachEnd(t, floatRanges, func(t *testing.T, e floatEnd) {
		checkBound(t, e.typ, cborInput(e.sign*e.max), e.want(e.max))
		checkBound(t, e.typ, cborInput(e.sign*e.smallest), e.want(e.smallest))
		for _, f := range []float64{math.MaxFloat32, math.SmallestNonzeroFloat32, math.Inf(1)} {
			checkFloatItem(t, e, binary.BigEndian.AppendUint64(nil, math.Float64bits(e.sign*f)), e.want(f))
			checkFloatItem(t, e, binary.BigEndian.AppendUint32(nil, math.Float32bits(float32(e.sign*f))), e.want(f))
		}
		for bits, f := range map[uint16]float64{0x7bff: 65504, 0x0001: 0x1p-24, 0x7c00: math.Inf(1)} {
			if e.sign < 0 {
				bits |= 0x8000
			}
			checkFloatItem(t, e, binary.BigEndian.AppendUint16(nil, bits), e.want(f))
		}
	})
}

func TestFloat32OverflowFromCBOR(t *testing.T) {
	forEachEnd(t, []floatRange{float32Range}, func(t *testing.T, e floatEnd) {
		for _, f := range []float64{aboveFloat32, 0x1p128, math.MaxFloat64} {
			checkFloatItem(t, e, binary.BigEndian.AppendUint64(nil, math.Float64bits(e.sign*f)), rejected)
		}
	})
}

// checkFloatItem decodes the big-endian bits of a float16, float32 or float64 from each place where CBOR can have them.
func checkFloatItem(t *testing.T, e floatEnd, bits []byte, want any) {
	t.Helper()
	size := slices.Index([]int{2, 4, 8}, len(bits))
	item := codec.Raw(codec.CBOR{}, slices.Concat([]byte{0xf9 + byte(size)}, bits))
	checkBound(t, e.typ, item, want)
	checkBoundAt(t, inQuotedField, e.typ, item, want)
	checkKeyBound(t, e.typ, item, want)
	checkTypedArrayBound(t, e.typ, 80+uint64(size), 84+uint64(size), bits, want)
}

func TestFloatBoundsFromCBORIntegers(t *testing.T) {
	forEachEnd(t, floatRanges, func(t *testing.T, e floatEnd) {
		greatest, _ := big.NewFloat(e.max).Int(nil)
		checkBound(t, e.typ, cborInput(e.signed(greatest)), e.want(e.max))
		checkBound(t, e.typ, cborInput(e.signed(e.overflow)), rejected)
		// CBOR changes from an integer to a bignum here.
		for offset := int64(-1); offset <= 1; offset++ {
			checkBound(t, e.typ, cborInput(e.signed(powerOfTwo(64, offset))), e.want(0x1p64))
		}
	})
}

// TestFloatBoundsOfExactIntegers checks the last integers that a float holds exactly, and that the next ones round to even.
func TestFloatBoundsOfExactIntegers(t *testing.T) {
	forEachEnd(t, floatRanges, func(t *testing.T, e floatEnd) {
		precision := map[int]int{32: 24, 64: 53}[e.typ.Bits()]
		for offset, rounded := range map[int64]float64{-1: -1, 0: 0, 1: 0, 2: 2, 3: 4} {
			n := e.signed(powerOfTwo(precision, offset))
			want := e.want(math.Ldexp(1, precision) + rounded)
			checkBound(t, e.typ, jsonInput("%d", n), want)
			checkBound(t, e.typ, jsonInput("%d.0", n), want)
			checkBound(t, e.typ, cborInput(n), want)
		}
	})
}

// TestFloatBoundsOfRounding has a number just above the midpoint of two float32 values. The nearest float64 is that
// midpoint, so rounding twice would choose the lower value.
func TestFloatBoundsOfRounding(t *testing.T) {
	checkBound(t, reflect.TypeFor[float32](), jsonInput("1.000000536441803"), float32(1.000000536441803))
}

func TestFloatBoundsOfUntypedNumbers(t *testing.T) {
	checkBounds[any](t, []boundCase{
		{jsonInput("1.7976931348623158e308"), math.MaxFloat64},
		{jsonInput("1.7976931348623159e308"), rejected},
		{jsonInput("-1.7976931348623158e308"), -math.MaxFloat64},
		{jsonInput("-1.7976931348623159e308"), rejected},
		{decimalInput(big.NewInt(17976931348623158), 292), math.MaxFloat64},
		{decimalInput(big.NewInt(17976931348623159), 292), rejected},
	})
}

func TestJSONNumberBounds(t *testing.T) {
	one := big.NewInt(1)
	checkBounds[json.Number](t, []boundCase{
		{jsonInput("1e400"), json.Number("1e400")},
		{jsonInput(`"-1e400"`), json.Number("-1e400")},
		{jsonInput(`"1e"`), rejected},
		{cborInput("-1e400"), json.Number("-1e400")},
		{cborInput("1e"), rejected},
		{cborInput(math.MaxFloat64), json.Number("1.7976931348623157e+308")},
		{cborInput(math.Inf(1)), rejected},
		{cborInput(-math.MaxFloat64), json.Number("-1.7976931348623157e+308")},
		{cborInput(math.Inf(-1)), rejected},
		{cborInput(math.NaN()), rejected},
		{decimalInput(one, math.MaxInt32), json.Number("1e2147483647")},
		{decimalInput(one, math.MaxInt32+1), rejected},
		{decimalInput(one, math.MinInt32), json.Number("1e-2147483648")},
		{decimalInput(one, math.MinInt32-1), rejected},
	})
	for _, empty := range textInputs("") { // only a field may be empty
		checkBoundAt(t, atTopLevel, reflect.TypeFor[json.Number](), empty, rejected)
	}
}

func TestFloatBoundsInPackedBlocks(t *testing.T) {
	const length = 32 // shorter lists are not packed
	block := func(kind packed.Kind, element []byte) codec.Value {
		content := slices.Repeat(element, length)
		head := packed.AppendHead([]byte("["), kind, len(content))
		return codec.Raw(packedCodec, slices.Concat(head, content, []byte("]")))
	}
	block32 := func(f float64) codec.Value {
		return block(packed.Float32, binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(f))))
	}
	block64 := func(f float64) codec.Value {
		return block(packed.Float64, binary.LittleEndian.AppendUint64(nil, math.Float64bits(f)))
	}
	for _, sign := range []float64{1, -1} {
		greatest := slices.Repeat([]float32{float32(sign * math.MaxFloat32)}, length)
		checkBounds[[]float32](t, []boundCase{
			{block32(sign * math.MaxFloat32), greatest},
			{block32(sign * math.Inf(1)), rejected},
			{block64(sign * math.MaxFloat32), greatest},
			{block64(sign * 0x1p128), rejected},
		})
		checkBounds[[]float64](t, []boundCase{
			{block64(sign * math.MaxFloat64), slices.Repeat([]float64{sign * math.MaxFloat64}, length)},
			{block64(sign * math.Inf(1)), rejected},
			{block64(math.NaN()), rejected},
		})
	}
	checkBounds[[]int8](t, []boundCase{
		{block64(127), slices.Repeat([]int8{127}, length)},
		{block64(128), rejected},
		{block32(-128), slices.Repeat([]int8{-128}, length)},
		{block32(-129), rejected},
	})
}
