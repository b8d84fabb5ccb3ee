package codec_test

import (
	"bytes"
	"encoding/base64"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
)

type namedBytes [4]byte

// forEachLength calls check with lengths around that of the array type typ. want is the array with all elements set to
// element if the length is exact, and otherwise rejected.
func forEachLength(typ reflect.Type, element any, check func(length int, want any)) {
	filled := reflect.New(typ).Elem()
	for i := range filled.Len() {
		filled.Index(i).Set(reflect.ValueOf(element).Convert(typ.Elem()))
	}
	check(typ.Len(), filled.Interface())
	for _, length := range []int{0, typ.Len() - 1, typ.Len() + 1, 2 * typ.Len()} {
		if length >= 0 && length != typ.Len() {
			check(length, rejected)
		}
	}
}

// listInputs returns a list of ones in each form that has elements.
func listInputs(length int) []codec.Value {
	return []codec.Value{
		jsonInput("[%s]", strings.Join(slices.Repeat([]string{"1"}, length), ",")),
		cborInput(slices.Repeat([]int{1}, length)),
		cborInput(cbor.Tag{Number: 64, Content: bytes.Repeat([]byte{1}, length)}), // a typed array of uint8
	}
}

func TestArrayLengthBounds(t *testing.T) {
	for _, array := range []any{
		[0]int{}, [1]int{}, [3]int{}, [3]uint16{}, [3]namedInt8{}, [3]float32{}, [3]float64{},
		[0]byte{}, [1]byte{}, [4]byte{}, [4]namedUint8{}, namedBytes{},
	} {
		typ := reflect.TypeOf(array)
		forEachLength(typ, 1, func(length int, want any) {
			for _, input := range listInputs(length) {
				checkBound(t, typ, input, want)
			}
		})
	}
}

func TestByteArrayLengthBounds(t *testing.T) {
	for _, array := range []any{[0]byte{}, [1]byte{}, [4]byte{}, [4]namedUint8{}, namedBytes{}} {
		typ := reflect.TypeOf(array)
		forEachLength(typ, 0xff, func(length int, want any) {
			content := bytes.Repeat([]byte{0xff}, length)
			checkBound(t, typ, cborInput(content), want)
			for _, text := range textInputs(base64.StdEncoding.EncodeToString(content)) {
				checkBound(t, typ, text, want)
			}
		})
	}
}

func TestByteArrayLengthBoundsInPackedBlocks(t *testing.T) {
	typ := reflect.TypeFor[[200]byte]() // shorter strings are not packed
	forEachLength(typ, 0xff, func(length int, want any) {
		head := packed.AppendHead([]byte(`"`), packed.Bytes, length)
		block := slices.Concat(head, bytes.Repeat([]byte{0xff}, length), []byte(`"`))
		checkBound(t, typ, codec.Raw(packedCodec, block), want)
	})
}

func TestUUIDLengthBounds(t *testing.T) {
	uuid := func(length int) codec.Value {
		return cborInput(cbor.Tag{Number: 37, Content: make([]byte, length)})
	}
	checkBounds[[15]byte](t, []boundCase{{uuid(16), rejected}})
	checkBounds[[16]byte](t, []boundCase{{uuid(15), rejected}, {uuid(16), [16]byte{}}, {uuid(17), rejected}})
	checkBounds[[17]byte](t, []boundCase{{uuid(16), rejected}})
	checkBounds[string](t, []boundCase{
		{uuid(15), rejected},
		{uuid(16), "00000000-0000-0000-0000-000000000000"},
		{uuid(17), rejected},
	})
}

func TestNestedArrayLengthBounds(t *testing.T) {
	matrix := func(rows, columns, elements int) codec.Value {
		content := cbor.Tag{Number: 64, Content: bytes.Repeat([]byte{1}, elements)}
		return cborInput(cbor.Tag{Number: 40, Content: []any{[]int{rows, columns}, content}})
	}
	ones := [2][2]int{{1, 1}, {1, 1}}
	checkBounds[[2][2]int](t, []boundCase{
		{jsonInput("[[1,1],[1]]"), rejected},
		{jsonInput("[[1,1],[1,1]]"), ones},
		{jsonInput("[[1,1],[1,1,1]]"), rejected},
		{cborInput([][]int{{1, 1}, {1}}), rejected},
		{cborInput([][]int{{1, 1}, {1, 1}}), ones},
		{cborInput([][]int{{1, 1}, {1, 1, 1}}), rejected},
		{matrix(2, 2, 4), ones},
		{matrix(1, 2, 2), rejected},
		{matrix(3, 2, 6), rejected},
		{matrix(2, 1, 2), rejected},
		{matrix(2, 3, 6), rejected},
		{matrix(2, 2, 3), rejected},
		{matrix(2, 2, 5), rejected},
	})
}

func TestStructAsListLengthBounds(t *testing.T) {
	type pair struct {
		_    struct{} `cbor:",toarray"`
		A, B int
	}
	checkBounds[pair](t, []boundCase{
		{cborInput([]int{1}), rejected},
		{cborInput([]int{1, 2}), pair{A: 1, B: 2}},
		{cborInput([]int{1, 2, 3}), rejected},
	})
}
