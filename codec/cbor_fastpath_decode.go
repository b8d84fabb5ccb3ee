package codec

import (
	"math"
	"reflect"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
)

// decodeCBOR decodes data into v, which has type p. It reports false if data is malformed or
// unusual: null for a number, 2.0 for an integer, a tag, or reordered keys of a struct. The caller
// must then fall back to the general path. Any parts of v that were already set hold values from
// data.
func (p *fastType) decodeCBOR(data []byte, v reflect.Value) bool {
	d := fastCBORDecoder{data, MaxDepth - p.depth, newStringCache(p)}
	end := d.value(p, 0, v)
	d.strings.release()
	return end == len(data)
}

// fastCBORDecoder is the CBOR fast path. Its methods return the index after the consumed input, or
// a negative number to fall back to the general path.
type fastCBORDecoder struct {
	data    []byte
	left    int // the levels that the content of an any may nest
	strings *stringCache
}

// value sets v to the item at i.
func (d *fastCBORDecoder) value(p *fastType, i int, v reflect.Value) int {
	switch p.kind {
	case reflect.Interface:
		return d.tree(i, v)
	case reflect.Float32, reflect.Float64:
		f, end := readCBORFloat(d.data, i, p.floatBits())
		if end >= 0 {
			v.SetFloat(f)
		}
		return end
	case reflect.Pointer, reflect.Slice, reflect.Map:
		if i < len(d.data) && isCBORNull(d.data[i]) {
			v.SetZero()
			return i + 1
		}
		if p.kind == reflect.Pointer {
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			return d.value(p.elem, i, v.Elem())
		}
	}
	major, low, n, i := readHead(d.data, i)
	if i < 0 {
		return i
	}
	switch major {
	case cborUint, cborNegInt:
		if p.isInteger() && setInteger(v, n, major == cborNegInt) {
			return i
		}
	case cborBytes, cborText:
		if n <= uint64(len(d.data)-i) && d.setString(p, major, d.data[i:i+int(n)], v) {
			return i + int(n)
		}
	case cborArray:
		return d.elements(p, i, n, v)
	case cborMap:
		if p.kind == reflect.Map {
			return d.entries(p, i, n, v)
		}
		return d.fields(p, i, n, v)
	case cborTag:
		return d.time(p, i, n, v)
	case cborSimple:
		if first := major | low; p.kind == reflect.Bool && (first == cborTrue || first == cborFalse) {
			v.SetBool(first == cborTrue)
			return i
		}
	}
	return cborMalformed
}

// tree sets the any v to the item at i.
func (d *fastCBORDecoder) tree(i int, v reflect.Value) int {
	if skipCBOR(d.data, i, d.left) < 0 { // the parser does not validate
		return cborMalformed
	}
	p := cborParser{data: d.data}
	x, end := p.value(i)
	if p.err != nil {
		return cborMalformed
	}
	setAny(v, x)
	return end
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

// setString sets v to a text or byte string and reports whether the type matches.
func (d *fastCBORDecoder) setString(p *fastType, major byte, content []byte, v reflect.Value) bool {
	switch {
	case p.kind == reflect.String && major == cborText && validText(content):
		v.SetString(d.strings.text(content))
	case p.kind == reflect.Slice && major == cborBytes && p.elem == nil:
		v.SetBytes(bulk.Clone(content))
	case p.kind == reflect.Array && major == cborBytes && p.elem == nil && len(content) == v.Len():
		copy(v.Bytes(), content)
	default:
		return false
	}
	return true
}

// readCBORFloat reads the integer or float at i, for a float of the given size. Other languages
// choose the form by the value. end is negative if there is no such number or it is too large.
func readCBORFloat(data []byte, i, bits int) (f float64, end int) {
	major, low, n, end := readHead(data, i)
	switch first := major | low; {
	case end < 0:
		return 0, end
	case first == cborFloat64:
		f = math.Float64frombits(n)
		if bits == 32 && math.Abs(f) > math.MaxFloat32 && !math.IsInf(f, 0) {
			return 0, cborMalformed
		}
		return f, end
	case first == cborFloat32:
		return float64(math.Float32frombits(uint32(n))), end
	case first == cborFloat16:
		return halfFloat(uint16(n)), end
	case major == cborUint, major == cborNegInt:
		return integerToFloat(n, major == cborNegInt), end
	}
	return 0, cborMalformed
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

// elements decodes the n items at i into an array or a nil slice. Other slices take the general
// path, which decodes into existing elements.
func (d *fastCBORDecoder) elements(p *fastType, i int, n uint64, v reflect.Value) int {
	switch {
	case p.elem == nil || n > uint64(len(d.data)-i) || n > maxCBORElements:
		return cborMalformed
	case p.kind == reflect.Array && int(n) == v.Len():
	case p.kind != reflect.Slice || !v.IsNil():
		return cborMalformed
	default:
		makeSlice(v, int(n))
	}
	if p.numbers != nil {
		return p.numbers.decodeCBOR(d.data, i, v)
	}
	for k := range int(n) {
		if i = d.value(p.elem, i, v.Index(k)); i < 0 {
			return i
		}
	}
	return i
}

// entries decodes the n pairs at i into a nil map. Other maps take the general path, which adds
// to them.
func (d *fastCBORDecoder) entries(p *fastType, i int, n uint64, v reflect.Value) int {
	if n > uint64(len(d.data)-i)/2 || n > maxCBORPairs || !v.IsNil() {
		return cborMalformed
	}
	b := newMapBuilder(v.Type(), int(n))
	for range n {
		if i = d.value(p.key, i, b.key); i < 0 {
			return i
		}
		if i = d.value(p.elem, i, b.elem); i < 0 {
			return i
		}
		b.add()
	}
	if b.result.Len() < int(n) { // a duplicate key
		return cborMalformed
	}
	v.Set(b.result)
	return i
}
