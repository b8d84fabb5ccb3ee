package codec

import (
	"encoding/base64"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// appendJSON appends v, which has type p, as encoding/json encodes a struct field. If keepKind is
// set, integral floats get a fraction. It reports false for values that need the general path,
// such as NaN.
func (p *fastType) appendJSON(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	if p.time {
		at, _ := reflect.TypeAssert[time.Time](v)
		out, err := at.AppendText(append(dst, '"'))
		return append(out, '"'), err == nil
	}
	switch p.kind {
	case reflect.Bool:
		return strconv.AppendBool(dst, v.Bool()), true
	case reflect.String:
		return jsontext.AppendQuoted(dst, v.String()), true
	case reflect.Float32, reflect.Float64:
		return appendFinite(dst, v.Float(), p.floatBits(), keepKind)
	case reflect.Struct:
		return p.appendJSONFields(dst, v)
	case reflect.Array:
		return p.appendJSONList(dst, v, keepKind)
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		return p.appendJSONNullable(dst, v, keepKind)
	}
	if v.CanInt() {
		return strconv.AppendInt(dst, v.Int(), 10), true
	}
	return strconv.AppendUint(dst, v.Uint(), 10), true
}

func (p *fastType) appendJSONNullable(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	switch {
	case v.IsNil():
		return append(dst, "null"...), true
	case p.kind == reflect.Slice:
		return p.appendJSONList(dst, v, keepKind)
	case p.kind == reflect.Map:
		return p.appendJSONEntries(dst, v, keepKind)
	case p.kind == reflect.Pointer:
		return p.elem.appendJSON(dst, v.Elem(), keepKind)
	}
	x := v.Interface()
	if !isPlainTree(x, maxPlainDepth) {
		return dst, false
	}
	out, err := appendJSON(dst, x, maxPlainDepth)
	return out, err == nil
}

func (p *fastType) appendJSONFields(dst []byte, v reflect.Value) (out []byte, ok bool) {
	dst = append(dst, '{')
	for i := range p.fields {
		f := &p.fields[i]
		part := f.of(v)
		if p.omits && !f.written(part) {
			continue
		}
		if dst[len(dst)-1] != '{' {
			dst = append(dst, ',')
		}
		if dst, ok = f.appendJSON(append(dst, f.inJSON...), part, false); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

// appendJSONList appends an array or a slice that is not nil.
func (p *fastType) appendJSONList(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	switch {
	case p.elem == nil && p.kind == reflect.Slice:
		return appendBase64(dst, v.Bytes()), true
	case p.elem == nil:
		return appendByteNumbers(dst, v), true
	case p.numbers != nil:
		dst, ok = p.numbers.appendJSON(append(dst, '['), v, keepKind)
		return append(dst, ']'), ok
	}
	dst = append(dst, '[')
	start, n := len(dst), v.Len()
	for i := range n {
		if i > 0 {
			dst = append(reserve(dst, start, i, n), ',')
		}
		if dst, ok = p.elem.appendJSON(dst, v.Index(i), keepKind); !ok {
			return dst, false
		}
	}
	return append(dst, ']'), true
}

// appendJSONEntries appends a map that is not nil.
func (p *fastType) appendJSONEntries(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	if m, ok := reflect.TypeAssert[map[string]string](v); ok { // the most common map needs no copy
		out, err := appendJSONObject(dst, m, 1, appendJSONString)
		return out, err == nil
	}
	var scratch [16]mapEntry // avoids an allocation for most maps
	entries, values := p.sortedEntries(scratch[:0], v, false)
	dst = append(dst, '{')
	start := len(dst)
	for i, e := range entries {
		if i > 0 {
			dst = append(reserve(dst, start, i, len(entries)), ',')
		}
		dst = append(jsontext.AppendQuoted(dst, e.key), ':')
		if dst, ok = p.elem.appendJSON(dst, values.Index(e.index), keepKind); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

func appendBase64(dst, data []byte) []byte {
	dst = append(bulk.Grow(dst, base64.StdEncoding.EncodedLen(len(data))+len(`""`)), '"')
	return append(base64.StdEncoding.AppendEncode(dst, data), '"')
}

// appendByteNumbers appends a byte array as a JSON array of numbers.
func appendByteNumbers(dst []byte, v reflect.Value) []byte {
	const maxWidth = len("255,")
	n := v.Len()
	dst = append(slices.Grow(dst, maxWidth*n+len("[]")), '[')
	// Stage the bytes at the end of the worst-case output, so that each is read before it is
	// overwritten.
	start := len(dst) + (maxWidth-1)*n
	data := dst[start : start+n]
	reflect.Copy(reflect.ValueOf(data), v)
	for i, c := range data {
		if i > 0 {
			dst = append(dst, ',')
		}
		if c >= 100 {
			dst = append(dst, '0'+c/100)
		}
		if c >= 10 {
			dst = append(dst, '0'+c/10%10)
		}
		dst = append(dst, '0'+c%10)
	}
	return append(dst, ']')
}
