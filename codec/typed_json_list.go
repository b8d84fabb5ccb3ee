package codec

import (
	"bytes"
	"math"
	"reflect"
)

// array decodes a list of exactly the length of the array v.
func (d *typedJSONDecoder) array(t *target, i, depthLeft int, v reflect.Value) int {
	if i = skipPast(d.data, i, '['); i < 0 || depthLeft == 0 {
		return declined
	}
	if t.bytes {
		return skipTo(d.data, d.bytes(i, v.Bytes()), ']')
	}
	for k := range v.Len() {
		if k > 0 {
			i = skipPast(d.data, i, ',')
		}
		if i < 0 {
			return declined
		}
		i = d.value(t.elem, i, depthLeft-1, v.Index(k))
	}
	return skipTo(d.data, i, ']')
}

// bytes fills out from the elements at i.
func (d *typedJSONDecoder) bytes(i int, out []byte) int {
	for k := range out {
		if k > 0 {
			i = skipPast(d.data, i, ',')
		}
		if i < 0 {
			return declined
		}
		n, neg, _, end := readWholePart(d.data, i)
		if end < 0 || end-i > len("255") || neg || n > math.MaxUint8 {
			return declined
		}
		out[k] = byte(n)
		i = end
	}
	return i
}

// elements decodes a list into an empty slice. Other slices take the general path, which
// decodes into existing elements.
func (d *typedJSONDecoder) elements(t *target, i, depthLeft int, v reflect.Value) int {
	if i = skipPast(d.data, i, '['); i < 0 || depthLeft == 0 || v.Len() > 0 {
		return declined
	}
	if end := skipTo(d.data, i, ']'); end >= 0 {
		t.makeSlice(v, 0)
		return end
	}
	if t.numbers != nil {
		return decodeJSONNumbers(t.numbers, d.data, i, v)
	}
	v.SetZero() // the backing array may be shared
	v.Grow(d.initialCap(t.elem, i, v.Type().Elem().Size()))
	for n, more := 0, true; more; n++ {
		if n == v.Cap() {
			v.Grow(max(n, 1)) // double it; a quarter at a time would copy a long list five times over
		}
		v.SetLen(n + 1)
		i, more = d.next(d.value(t.elem, i, depthLeft-1, v.Index(n)), ']')
	}
	if i < 0 {
		v.SetZero()
	}
	v.SetCap(v.Len())
	return i
}

// decodeJSONNumbers sets v to a list that is not empty and whose first element is at i. It returns
// the index after the list, or declined after setting v to nil.
func decodeJSONNumbers(loops numberLoops, data []byte, i int, v reflect.Value) int {
	makeSlice(v, countScalars(data, i))
	if i = skipTo(data, loops.decodeJSON(data, i, v), ']'); i < 0 {
		v.SetZero()
	}
	return i
}

// initialCap estimates the capacity for a list whose first element is at i. Elements that may
// contain commas get one cache line.
func (d *typedJSONDecoder) initialCap(elem *target, i int, size uintptr) int {
	if elem.form == formBool || elem.form == formInt || elem.form == formUint || elem.form == formFloat {
		return countScalars(d.data, i)
	}
	const line = 64
	return int(line / max(size, 1))
}

// countScalars returns the length of a list of numbers or bools whose first element is at i.
func countScalars(data []byte, i int) int {
	end := max(bytes.IndexByte(data[i:], ']'), 0)
	return bytes.Count(data[i:i+end], comma) + 1
}

var comma = []byte{','}

// entries decodes an object into a nil map. Other maps take the general path, which adds to them.
func (d *typedJSONDecoder) entries(t *target, i, depthLeft int, v reflect.Value) int {
	if i = skipPast(d.data, i, '{'); i < 0 || depthLeft == 0 || !v.IsNil() {
		return declined
	}
	if end := skipTo(d.data, i, '}'); end >= 0 {
		v.Set(reflect.MakeMap(v.Type()))
		return end
	}
	b := newMapBuilder(v.Type(), 0)
	for more := true; more; {
		if i == len(d.data) {
			return declined
		}
		if i = skipPast(d.data, d.mapKey(t.key, i, b.key), ':'); i < 0 {
			return declined
		}
		if i, more = d.next(d.value(t.elem, i, depthLeft-1, b.elem), '}'); i < 0 || !b.add() {
			return declined
		}
	}
	v.Set(b.result)
	return i
}

// mapKey sets v to the key at i. Other keys than strings are in quotes too.
func (d *typedJSONDecoder) mapKey(t *target, i int, v reflect.Value) int {
	if t.form == formString {
		return d.text(i, v)
	}
	text, end := d.content(i)
	if end < 0 || !t.setKey(v, text) {
		return declined
	}
	return end
}
