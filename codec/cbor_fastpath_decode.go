package codec

import (
	"math"
	"reflect"
	"time"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/bulk"
)

// decodeCBOR decodes data into v, which has type p. It reports false if data differs from
// what Append produces for the type, for example by a null for a number, a tag, or
// reordered keys. The caller must then fall back to the general path. Any parts of v that
// were already set hold values from data.
func (p *fastType) decodeCBOR(data []byte, v reflect.Value) bool {
	d := fastCBORDecoder{data}
	return d.value(p, 0, v) == len(data)
}

type fastCBORDecoder struct{ data []byte }

// value sets v to the item at i. It returns the index after the item, or a negative
// number if the item does not fit.
func (d *fastCBORDecoder) value(p *fastType, i int, v reflect.Value) int {
	if p.kind == reflect.Pointer {
		if i < len(d.data) && isCBORNull(d.data[i]) {
			v.SetZero()
			return i + 1
		}
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return d.value(p.elem, i, v.Elem())
	}
	major, low, n, i := readHead(d.data, i)
	if i < 0 {
		return i
	}
	switch major {
	case cborBytes, cborText:
		if n > uint64(len(d.data)-i) {
			return cborMalformed
		}
		end := i + int(n)
		if !setCBORString(p, major, d.data[i:end], v) {
			return cborMalformed
		}
		return end
	case cborArray:
		return d.elements(p, i, n, v)
	case cborMap:
		return d.fields(p, i, n, v)
	case cborTag:
		return d.time(p, i, n, v)
	}
	if p.kind == reflect.Slice && isCBORNull(major|low) {
		v.SetZero() // Append writes nil as null
		return i
	}
	if !setCBORNumber(major|low, major, n, v) {
		return cborMalformed
	}
	return i
}

// time sets v to the time whose text begins at i, after a tag.
func (d *fastCBORDecoder) time(p *fastType, i int, tag uint64, v reflect.Value) int {
	major, _, n, i := readHead(d.data, i)
	if !p.time || tag != tagTimeText || i < 0 || major != cborText || n > uint64(len(d.data)-i) {
		return cborMalformed
	}
	end := i + int(n)
	if v.Addr().Interface().(*time.Time).UnmarshalText(d.data[i:end]) != nil { //nolint:forcetypeassert // guaranteed by p.time
		return cborMalformed // the general path reports the error
	}
	return end
}

// setCBORString sets v to a text or byte string and reports whether the type matches.
func setCBORString(p *fastType, major byte, content []byte, v reflect.Value) bool {
	switch {
	case p.kind == reflect.String && major == cborText && utf8.Valid(content):
		v.SetString(bulk.String(content))
	case p.kind == reflect.Slice && major == cborBytes && p.elem == nil:
		v.SetBytes(bulk.Clone(content))
	case p.kind == reflect.Array && major == cborBytes && len(content) == v.Len():
		copy(v.Bytes(), content)
	default:
		return false
	}
	return true
}

// setCBORNumber sets v to the number or bool with the given initial byte and argument, and
// reports whether it fits.
func setCBORNumber(first, major byte, bits uint64, v reflect.Value) bool {
	switch {
	case major == cborUint && v.CanInt():
		if bits > math.MaxInt64 || v.OverflowInt(int64(bits)) {
			return false
		}
		v.SetInt(int64(bits))
	case major == cborUint && v.CanUint():
		if v.OverflowUint(bits) {
			return false
		}
		v.SetUint(bits)
	case major == cborNegInt && v.CanInt():
		if bits > math.MaxInt64 || v.OverflowInt(-1-int64(bits)) {
			return false
		}
		v.SetInt(-1 - int64(bits))
	case first == cborFloat64 && v.Kind() == reflect.Float64:
		v.SetFloat(math.Float64frombits(bits))
	case first == cborFloat32 && v.CanFloat():
		v.SetFloat(float64(math.Float32frombits(uint32(bits))))
	case v.Kind() == reflect.Bool && (first == cborTrue || first == cborFalse):
		v.SetBool(first == cborTrue)
	default:
		return false
	}
	return true
}

// fields decodes the n pairs at i into a struct. Keys may be missing but must be sorted,
// which rules out duplicates.
func (d *fastCBORDecoder) fields(p *fastType, i int, n uint64, v reflect.Value) int {
	if p.kind != reflect.Struct || n > uint64(len(p.sorted)) {
		return cborMalformed
	}
	next := 0
	for range n {
		for next < len(p.sorted) && !d.hasKey(i, p.sorted[next].inCBOR) {
			next++
		}
		if next == len(p.sorted) {
			return cborMalformed
		}
		f := &p.sorted[next]
		if i = d.value(f.fastType, i+len(f.inCBOR), f.of(v)); i < 0 {
			return i
		}
		next++
	}
	return i
}

func (d *fastCBORDecoder) hasKey(i int, key string) bool {
	return len(d.data)-i >= len(key) && string(d.data[i:i+len(key)]) == key
}

// elements decodes the n items at i into a nil slice. Other slices take the general path,
// which decodes into existing elements.
func (d *fastCBORDecoder) elements(p *fastType, i int, n uint64, v reflect.Value) int {
	if p.elem == nil || n > uint64(len(d.data)-i) || n > maxCBORElements || !v.IsNil() {
		return cborMalformed
	}
	if n == 0 {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return i
	}
	v.Grow(int(n)) // MakeSlice would also allocate the slice header
	v.SetLen(int(n))
	for k := range int(n) {
		if i = d.value(p.elem, i, v.Index(k)); i < 0 {
			return i
		}
	}
	return i
}
