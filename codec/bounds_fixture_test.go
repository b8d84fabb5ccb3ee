package codec_test

import (
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The tests of bounds check that the last value that fits a type arrives exactly, and that the next one is rejected.
// Each decoding path has range checks of its own, and the position of a value selects the path. So checkBound tries
// every position and every entry point. The codecs under test write none of the inputs.

// rejected is the expectation for an input that does not fit.
var rejected any

// A boundCase is an input, and the value that it must decode to, or rejected.
type boundCase struct {
	input codec.Value
	want  any
}

// A position is a place for one value within another.
type position struct {
	outer      func(inner reflect.Type) reflect.Type
	inner      func(outer reflect.Value) reflect.Value
	jsonFormat string
	cborPrefix string
}

var (
	atTopLevel = position{
		outer:      func(t reflect.Type) reflect.Type { return t },
		inner:      func(v reflect.Value) reflect.Value { return v },
		jsonFormat: "%s",
	}
	behindPointer = position{reflect.PointerTo, reflect.Value.Elem, "%s", ""}
	inField       = fieldPosition("")
	inQuotedField = fieldPosition(`json:",string"`)
	inSlice       = position{reflect.SliceOf, firstElement, "[%s]", "\x81"}
	inArray       = position{
		outer:      func(t reflect.Type) reflect.Type { return reflect.ArrayOf(1, t) },
		inner:      firstElement,
		jsonFormat: "[%s]",
		cborPrefix: "\x81",
	}
	inMap = position{
		outer:      func(t reflect.Type) reflect.Type { return reflect.MapOf(reflect.TypeFor[string](), t) },
		inner:      func(v reflect.Value) reflect.Value { return v.MapIndex(reflect.ValueOf("k")) },
		jsonFormat: `{"k":%s}`,
		cborPrefix: "\xa1\x61k",
	}
)

func fieldPosition(tag reflect.StructTag) position {
	return position{
		outer: func(t reflect.Type) reflect.Type {
			return reflect.StructOf([]reflect.StructField{{Name: "F", Type: t, Tag: tag}})
		},
		inner:      func(v reflect.Value) reflect.Value { return v.Field(0) },
		jsonFormat: `{"F":%s}`,
		cborPrefix: "\xa1\x61F",
	}
}

func firstElement(list reflect.Value) reflect.Value { return list.Index(0) }

// wrap returns the encoding of a value that has input at p.
func (p position) wrap(input codec.Value) codec.Value {
	if input.Codec() == (codec.CBOR{}) {
		return codec.Raw(codec.CBOR{}, slices.Concat([]byte(p.cborPrefix), input.Bytes()))
	}
	return codec.Raw(input.Codec(), fmt.Appendf(nil, p.jsonFormat, input.Bytes()))
}

// entryPoints are the ways to decode a value.
var entryPoints = map[string]func(codec.Value, any) error{
	"Decode":         codec.Value.Decode,
	"DecodeArgument": codec.Value.DecodeArgument,
	"DecodeResult":   codec.Value.DecodeResult,
	"the general path": func(v codec.Value, dst any) error {
		if v.Codec() == packedCodec { // only the typed path reads blocks
			v = unpack(v)
		}
		return codec.DecodeGeneral(v.Codec(), v.Bytes(), dst, true)
	},
}

// checkBounds calls checkBound for each case.
func checkBounds[T any](t *testing.T, cases []boundCase) {
	t.Helper()
	for _, c := range cases {
		checkBound(t, reflect.TypeFor[T](), c.input, c.want)
	}
}

// checkBound decodes input into typ at every position.
func checkBound(t *testing.T, typ reflect.Type, input codec.Value, want any) {
	t.Helper()
	for _, p := range []position{atTopLevel, behindPointer, inField, inSlice, inArray, inMap} {
		checkBoundAt(t, p, typ, input, want)
	}
}

// checkBoundAt decodes input into typ at p, through every entry point. It ends the test at the first failure, because
// one missing check would otherwise be reported hundreds of times.
func checkBoundAt(t *testing.T, p position, typ reflect.Type, input codec.Value, want any) {
	t.Helper()
	whole := p.wrap(input)
	outer := p.outer(typ)
	for name, decode := range entryPoints {
		dst := reflect.New(outer)
		err := decode(whole, dst.Interface())
		if err != nil && want != rejected {
			t.Fatalf("%s of %s into %v: got error %q, want %.80s", name, showInput(whole), outer, err, fmt.Sprint(want))
		}
		if err != nil {
			continue
		}
		got := p.inner(dst.Elem()).Interface()
		if want == rejected {
			t.Fatalf("%s of %s into %v: got %.80s, want an error", name, showInput(whole), outer, fmt.Sprint(got))
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%s of %s into %v: got the %T %.80s, want the %T %.80s",
				name, showInput(whole), outer, got, fmt.Sprint(got), want, fmt.Sprint(want))
		}
	}
}

func showInput(v codec.Value) string {
	if v.Codec() == (codec.JSON{}) {
		return fmt.Sprintf("JSON %.80s", v.Bytes())
	}
	return fmt.Sprintf("%s %.40x", v.Codec().Name(), v.Bytes())
}

func jsonInput(format string, args ...any) codec.Value {
	return codec.Raw(codec.JSON{}, fmt.Appendf(nil, format, args...))
}

// cborInput encodes x with the CBOR library, and marks its tags as a node marks those of an SDK.
func cborInput(x any) codec.Value {
	data, err := cbor.Marshal(x)
	if err != nil {
		panic(err)
	}
	return codec.Raw(codec.CBOR{}, cborext.Mark(data))
}

// textInputs returns a string in both codecs.
func textInputs(text string) []codec.Value {
	return []codec.Value{jsonInput("%q", text), cborInput(text)}
}

// decimalInput returns mantissa × 10^exponent as a decimal fraction of CBOR.
func decimalInput(mantissa *big.Int, exponent int64) codec.Value {
	return cborInput(cbor.Tag{Number: 4, Content: []any{exponent, mantissa}})
}

// powerOfTwo returns 2^exponent + offset.
func powerOfTwo(exponent int, offset int64) *big.Int {
	power := new(big.Int).Lsh(big.NewInt(1), uint(exponent))
	return power.Add(power, big.NewInt(offset))
}

func negated(n *big.Int) *big.Int { return new(big.Int).Neg(n) }
