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

// appendJSON appends v, which has type p, as encoding/json encodes a struct field. It
// reports false for unsupported values such as NaN, leaving the error to encoding/json.
func (p *fastType) appendJSON(dst []byte, v reflect.Value) (out []byte, ok bool) {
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
		f, bits := v.Float(), 64
		if p.kind == reflect.Float32 {
			bits = 32
		}
		return appendShortest(dst, f, bits), isFinite(f)
	case reflect.Struct:
		return p.appendJSONFields(dst, v)
	case reflect.Array:
		return appendByteNumbers(dst, v), true
	case reflect.Pointer:
		if v.IsNil() {
			return append(dst, "null"...), true
		}
		return p.elem.appendJSON(dst, v.Elem())
	case reflect.Slice:
		switch {
		case v.IsNil():
			return append(dst, "null"...), true
		case p.elem == nil:
			return appendBase64(dst, v.Bytes()), true
		}
		return p.appendJSONElements(dst, v)
	}
	if v.CanInt() {
		return strconv.AppendInt(dst, v.Int(), 10), true
	}
	return strconv.AppendUint(dst, v.Uint(), 10), true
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
		if dst, ok = f.appendJSON(append(dst, f.inJSON...), part); !ok {
			return dst, false
		}
	}
	return append(dst, '}'), true
}

func (p *fastType) appendJSONElements(dst []byte, v reflect.Value) (out []byte, ok bool) {
	dst = append(dst, '[')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, ok = p.elem.appendJSON(dst, v.Index(i)); !ok {
			return dst, false
		}
	}
	return append(dst, ']'), true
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
