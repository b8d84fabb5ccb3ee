package codec

import (
	"bytes"
	"math"
	"reflect"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// typedCBORDecoder is the typed path for CBOR.
type typedCBORDecoder typedDecoder

// value sets v to the item at i, which may nest at most depthLeft levels.
func (d *typedCBORDecoder) value(t *target, i, depthLeft int, v reflect.Value) int {
	switch t.typedForm {
	case formNone:
		return (*typedDecoder)(d).general(t, i, depthLeft, v)
	case formAny:
		return d.tree(i, depthLeft, v)
	case formFloat:
		return d.float(t, i, v)
	case formPointer, formSlice, formMap:
		if i < len(d.data) && isCBORNull(d.data[i]) {
			if t.inMessage {
				return declined
			}
			v.SetZero()
			return i + 1
		}
		if t.typedForm == formPointer {
			if _, mayHaveMarks := nullText(d.data[min(i, len(d.data)):]); mayHaveMarks {
				return declined
			}
			if v.IsNil() {
				v.Set(reflect.New(t.elem.typ))
			}
			return d.value(t.elem, i, depthLeft, v.Elem())
		}
	}
	if i >= len(d.data) {
		return declined
	}
	first := d.data[i]
	major, n, short := cborhead.Short(first)
	if short { // most heads are one byte, and need no call
		i++
	} else if _, n, i = cborhead.Read(d.data, i); i < 0 {
		return i
	}
	switch major {
	case cborhead.Uint, cborhead.NegInt:
		isInteger := t.typedForm == formInt || t.typedForm == formUint || t.typedForm == formEnum
		if isInteger && setInteger(v, n, major == cborhead.NegInt) {
			return i
		}
	case cborhead.Bytes, cborhead.Text:
		if n <= uint64(len(d.data)-i) && d.setString(t, major, d.data[i:i+int(n)], v) {
			return i + int(n)
		}
	case cborhead.Array:
		return d.elements(t, i, n, depthLeft, v)
	case cborhead.Map:
		return d.object(t, i, n, depthLeft, v)
	case cborhead.Tag:
		return d.time(t, i, n, v)
	case cborhead.Simple:
		if t.typedForm == formBool && (first == cborhead.True || first == cborhead.False) {
			v.SetBool(first == cborhead.True)
			return i
		}
	}
	return declined
}

// tree sets the any v to the item at i.
func (d *typedCBORDecoder) tree(i, depthLeft int, v reflect.Value) int {
	if skipCBOR(d.data, i, depthLeft) < 0 { // the parser does not validate
		return declined
	}
	general := d.decoder
	x, end, err := general.tree(i)
	if err != nil {
		return declined
	}
	setAny(v, x)
	return end
}

func (d *typedCBORDecoder) float(t *target, i int, v reflect.Value) int {
	bits := t.floatBits()
	f, end := readCBORFloat(d.data, i, bits)
	// Package mpregproto has its own rule for rounding the digits of a float32.
	needsRounding := t.inMessage && bits == 32 && float64(float32(f)) != f && !math.IsNaN(f)
	if end < 0 || needsRounding {
		return declined
	}
	v.SetFloat(f)
	return end
}

// time sets v to the time whose text begins at i, after a tag.
func (d *typedCBORDecoder) time(t *target, i int, tag uint64, v reflect.Value) int {
	major, n, i := cborhead.Read(d.data, i)
	if t.typedForm != formTime || tag != tagTimeText || i < 0 || major != cborhead.Text || n > uint64(len(d.data)-i) {
		return declined
	}
	end := i + int(n)
	if v.Addr().Interface().(*time.Time).UnmarshalText(d.data[i:end]) != nil { //nolint:forcetypeassert // guaranteed by formTime
		return declined // the general path reports the error
	}
	return end
}

// setString sets v to a text or byte string and reports whether the type matches.
func (d *typedCBORDecoder) setString(t *target, major byte, content []byte, v reflect.Value) bool {
	switch {
	case t.typedForm == formString && major == cborhead.Text && cborext.ValidText(content):
		v.SetString(d.strings.text(content))
	case t.typedForm == formEnum && major == cborhead.Text:
		return t.setEnum(v, content)
	case !t.bytes || major != cborhead.Bytes:
		return false
	case t.typedForm == formSlice:
		t.setBytes(v, bulk.Clone(content))
	case len(content) == v.Len():
		copy(v.Bytes(), content)
	default:
		return false
	}
	return true
}

// readCBORFloat reads the integer or float at i, for a float of the given size. Other languages
// choose the form by the value. end is negative if there is no such number or it is too large.
func readCBORFloat(data []byte, i, bits int) (f float64, end int) {
	major, n, end := cborhead.Read(data, i)
	if end < 0 {
		return 0, end
	}
	switch first := data[i]; {
	case first == cborhead.Float64:
		f = math.Float64frombits(n)
		if bits == 32 && math.Abs(f) > math.MaxFloat32 && !math.IsInf(f, 0) {
			return 0, declined
		}
		return f, end
	case first == cborhead.Float32:
		return float64(math.Float32frombits(uint32(n))), end
	case first == cborhead.Float16:
		return halfFloat(uint16(n)), end
	case major == cborhead.Uint, major == cborhead.NegInt:
		return integerToFloat(n, major == cborhead.NegInt), end
	}
	return 0, declined
}

// object decodes the n pairs at i.
func (d *typedCBORDecoder) object(t *target, i int, n uint64, depthLeft int, v reflect.Value) int {
	if depthLeft == 0 || n > uint64(len(d.data)-i)/2 || n > maxCBORPairs {
		return declined
	}
	switch {
	case t.typedForm == formStruct:
		return d.fields(t, i, int(n), depthLeft-1, v)
	case t.typedForm == formMessage:
		v.SetZero()
		return d.fields(t.message, i, int(n), depthLeft-1, v)
	case t.typedForm == formMap && v.IsNil(): // the general path adds to other maps
		return d.entries(t, i, int(n), depthLeft-1, v)
	}
	return declined
}

func (d *typedCBORDecoder) fields(t *target, i, n, depthLeft int, v reflect.Value) int {
	var seen fieldSet
	var ignored []byte // the last key that has no field
	next := 0
	for range n {
		var f *targetField
		key := i
		if next < len(t.order) && hasPrefixAt(d.data, i, t.order[next].encodedKey) { // keys are usually in order
			f = t.order[next]
			i += len(f.encodedKey)
		} else if f, i = d.key(t, next, i); i < 0 {
			return declined
		}
		end := declined
		switch {
		case f == nil:
			if bytes.Compare(ignored, d.data[key:i]) < 0 { // which rules out duplicates
				ignored = d.data[key:i]
				end = skipCBOR(d.data, i, depthLeft)
			}
		case seen.add(f.number):
			next = f.position + 1
			if f.direct {
				end = d.value(f.target, i, depthLeft, f.of(v.Field(f.Index[0])))
			}
			if end < 0 {
				end = (*typedDecoder)(d).indirectField(f, i, depthLeft, v)
			}
		}
		i = end
		if i < 0 {
			return i
		}
	}
	if next == 0 && n > 0 {
		return declined // the general path decides whether an object may match no field
	}
	return i
}

// key consumes the key at i, and returns its field. That is nil for a key that may be ignored. The fields before
// next are unlikely.
func (d *typedCBORDecoder) key(t *target, next, i int) (f *targetField, end int) {
	const maxOmitted = 4 // skipping more fields is slower than a lookup
	major, n, start := cborhead.Read(d.data, i)
	for k, f := range t.order[next:] {
		if hasPrefixAt(d.data, i, f.encodedKey) {
			return f, i + len(f.encodedKey)
		}
		if k == maxOmitted && major == cborhead.Text {
			break
		}
	}
	if start < 0 || major != cborhead.Text || n > uint64(len(d.data)-start) || start-i != cborhead.Size(int(n)) {
		return nil, declined
	}
	end = start + int(n)
	if !cborext.ValidText(d.data[start:end]) {
		return nil, declined
	}
	return d.lookUpField(t, d.data[start:end], end)
}

// elements decodes the n items at i into an array or a nil slice. Other slices take the general
// path, which decodes into existing elements.
func (d *typedCBORDecoder) elements(t *target, i int, n uint64, depthLeft int, v reflect.Value) int {
	switch {
	case depthLeft == 0 || t.bytes || n > uint64(len(d.data)-i) || n > maxCBORElements:
		return declined
	case t.typedForm == formArray && int(n) == v.Len():
	case t.typedForm != formSlice || !v.IsNil():
		return declined
	default:
		t.makeSlice(v, int(n))
	}
	if t.numbers != nil && (!t.inMessage || t.elem.typ.Kind() != reflect.Float32) {
		return t.numbers.decodeCBOR(d.data, i, v)
	}
	for k := range int(n) {
		if i = d.value(t.elem, i, depthLeft-1, v.Index(k)); i < 0 {
			return i
		}
	}
	return i
}

func (d *typedCBORDecoder) entries(t *target, i, n, depthLeft int, v reflect.Value) int {
	if n == 0 {
		v.Set(reflect.MakeMap(t.typ))
		return i
	}
	b := newMapBuilder(t.typ, n)
	for range n {
		if i = d.mapKey(t.key, i, b.key); i < 0 {
			return i
		}
		if i = d.value(t.elem, i, depthLeft, b.elem); i < 0 || !b.add() {
			return declined
		}
	}
	v.Set(b.result)
	return i
}

// mapKey sets v to the key at i. Messages, and values that were JSON, have text for every key.
func (d *typedCBORDecoder) mapKey(t *target, i int, v reflect.Value) int {
	if end := d.value(t, i, 0, v); end >= 0 || t.typedForm == formString {
		return end
	}
	major, n, i := cborhead.Read(d.data, i)
	if i < 0 || major != cborhead.Text || n > uint64(len(d.data)-i) || !t.setKey(v, d.data[i:i+int(n)]) {
		return declined
	}
	return i + int(n)
}
