package codec

import (
	"encoding/binary"
	"math"
	"reflect"
	"strconv"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
)

// numberLoops encodes and decodes the elements of a numeric slice v without reflecting on each.
// The caller handles the CBOR head and the JSON brackets. The decode methods fill all of v from
// the elements at i. They return the index after the last one, or -1 if one needs the general
// path.
type numberLoops interface {
	appendCBOR(dst []byte, v reflect.Value) []byte
	decodeCBOR(data []byte, i int, v reflect.Value) int
	appendJSON(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool)
	decodeJSON(data []byte, i int, v reflect.Value) int
}

// loopsByElem holds the loops for each element type. A slice of a named number type has none,
// because only package unsafe could convert it.
var loopsByElem = map[reflect.Type]numberLoops{
	reflect.TypeFor[int]():     intLoops[int]{},
	reflect.TypeFor[int8]():    intLoops[int8]{},
	reflect.TypeFor[int16]():   intLoops[int16]{},
	reflect.TypeFor[int32]():   intLoops[int32]{},
	reflect.TypeFor[int64]():   intLoops[int64]{},
	reflect.TypeFor[uint]():    intLoops[uint]{},
	reflect.TypeFor[uint16]():  intLoops[uint16]{},
	reflect.TypeFor[uint32]():  intLoops[uint32]{},
	reflect.TypeFor[uint64]():  intLoops[uint64]{},
	reflect.TypeFor[float32](): floatLoops[float32]{bits: 32},
	reflect.TypeFor[float64](): floatLoops[float64]{bits: 64},
}

// sliceOf returns the slice v, whose type may be named, without copying its elements.
func sliceOf[T any](v reflect.Value) []T {
	s, ok := reflect.TypeAssert[[]T](v)
	if !ok {
		s, _ = reflect.TypeAssert[[]T](v.Convert(reflect.TypeFor[[]T]()))
	}
	return s
}

type integer interface {
	int | int8 | int16 | int32 | int64 | uint | uint16 | uint32 | uint64
}

// toInteger returns n, or -1-n if neg, and whether T can hold it.
func toInteger[T integer](n uint64, neg bool) (x T, ok bool) {
	x = T(n)
	ok = x >= 0 && uint64(x) == n
	if neg {
		return ^x, ok && ^x < 0
	}
	return x, ok
}

type intLoops[T integer] struct{}

func (intLoops[T]) appendCBOR(dst []byte, v reflect.Value) []byte {
	s := sliceOf[T](v)
	start := len(dst)
	for k, x := range s {
		dst = reserve(dst, start, k, len(s))
		if x < 0 {
			dst = cborhead.Append(dst, cborhead.NegInt, uint64(^x))
		} else {
			dst = cborhead.Append(dst, cborhead.Uint, uint64(x))
		}
	}
	return dst
}

func (intLoops[T]) decodeCBOR(data []byte, i int, v reflect.Value) int {
	s := sliceOf[T](v)
	for k := range s {
		major, n, next := cborhead.Read(data, i)
		x, ok := toInteger[T](n, major == cborhead.NegInt)
		if next < 0 || major > cborhead.NegInt || !ok {
			return -1
		}
		s[k] = x
		i = next
	}
	return i
}

func (intLoops[T]) appendJSON(dst []byte, v reflect.Value, _ bool) (out []byte, ok bool) {
	s := sliceOf[T](v)
	start := len(dst)
	for k, x := range s {
		if k > 0 {
			dst = append(reserve(dst, start, k, len(s)), ',')
		}
		if x < 0 {
			dst = strconv.AppendInt(dst, int64(x), 10)
		} else {
			dst = strconv.AppendUint(dst, uint64(x), 10)
		}
	}
	return dst, true
}

func (intLoops[T]) decodeJSON(data []byte, i int, v reflect.Value) int {
	s := sliceOf[T](v)
	for k := range s {
		if k > 0 {
			if i = skipPast(data, i, ','); i < 0 {
				return -1
			}
		}
		n, neg, end := readJSONInteger(data, i)
		x, ok := toInteger[T](n, neg)
		if end < 0 || !ok {
			return -1
		}
		s[k] = x
		i = end
	}
	return i
}

type floatLoops[T float32 | float64] struct{ bits int }

// Sizes of encoded floats.
const (
	cborFloat32Size = 1 + 4
	cborFloat64Size = 1 + 8
)

func (l floatLoops[T]) appendCBOR(dst []byte, v reflect.Value) []byte {
	s := sliceOf[T](v)
	start := len(dst)
	size := len(s) * (1 + l.bits/8)
	dst = bulk.Grow(dst, size)[:start+size]
	out := dst[start:]
	if l.bits == 32 {
		for k, f := range s {
			item := (*[cborFloat32Size]byte)(out[k*cborFloat32Size:])
			item[0] = cborhead.Float32
			binary.BigEndian.PutUint32(item[1:], math.Float32bits(float32(f)))
		}
		return dst
	}
	for k, f := range s {
		item := (*[cborFloat64Size]byte)(out[k*cborFloat64Size:])
		item[0] = cborhead.Float64
		binary.BigEndian.PutUint64(item[1:], math.Float64bits(float64(f)))
	}
	return dst
}

func (l floatLoops[T]) decodeCBOR(data []byte, i int, v reflect.Value) int {
	s := sliceOf[T](v)
	for k := range s {
		// The first two cases are the forms that Append writes. A call would double their cost.
		switch rest := data[i:]; {
		case len(rest) >= cborFloat32Size && rest[0] == cborhead.Float32:
			s[k] = T(float64(math.Float32frombits(binary.BigEndian.Uint32(rest[1:]))))
			i += cborFloat32Size
		case len(rest) >= cborFloat64Size && rest[0] == cborhead.Float64 && l.bits == 64:
			s[k] = T(math.Float64frombits(binary.BigEndian.Uint64(rest[1:])))
			i += cborFloat64Size
		default:
			f, end := readCBORFloat(data, i, l.bits)
			if end < 0 {
				return -1
			}
			s[k] = T(f)
			i = end
		}
	}
	return i
}

func (l floatLoops[T]) appendJSON(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	s := sliceOf[T](v)
	start := len(dst)
	for k, f := range s {
		if k > 0 {
			dst = append(reserve(dst, start, k, len(s)), ',')
		}
		if dst, ok = appendFinite(dst, float64(f), l.bits, keepKind); !ok {
			return dst, false
		}
	}
	return dst, true
}

func (l floatLoops[T]) decodeJSON(data []byte, i int, v reflect.Value) int {
	s := sliceOf[T](v)
	for k := range s {
		if k > 0 {
			if i = skipPast(data, i, ','); i < 0 {
				return -1
			}
		}
		f, end := readJSONFloat(data, i, l.bits)
		if end < 0 {
			return -1
		}
		s[k] = T(f)
		i = end
	}
	return i
}
