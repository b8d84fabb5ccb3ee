package codec

import (
	"encoding/base64"
	"reflect"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// decodeJSON decodes data into v, which has type p, in one pass. It reports false if data
// is malformed or unusual: null for a number, 2.0 for an integer, a key in a different
// case, or an unpaired surrogate. The caller must then fall back to the general path, which
// also reports errors. Any parts of v that were already set hold values from data.
func (p *fastType) decodeJSON(data []byte, v reflect.Value) bool {
	d := fastJSONDecoder{data, p.depth == 0, newStringCache(p)}
	end := d.value(p, jsontext.SkipSpace(data, 0), MaxDepth, v)
	d.strings.release()
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data)
}

// fastJSONDecoder is the JSON fast path. Its methods return the index after the consumed input,
// or -1 to fall back to the general path.
type fastJSONDecoder struct {
	data    []byte
	scalar  bool // the destination is a scalar, which is not set if there is trailing data
	strings *stringCache
}

// validEnd reports whether a value that ends at i may be set.
func (d *fastJSONDecoder) validEnd(i int) bool {
	return i >= 0 && (!d.scalar || jsontext.SkipSpace(d.data, i) == len(d.data))
}

// value sets v to the value at i, which may nest at most left levels.
func (d *fastJSONDecoder) value(p *fastType, i, left int, v reflect.Value) int {
	if i >= len(d.data) {
		return -1
	}
	switch p.kind {
	case reflect.Struct:
		return d.fields(p, i, left, v)
	case reflect.String:
		return d.text(i, v)
	case reflect.Bool:
		return d.bool(i, v)
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return d.nullable(p, i, left, v)
	case reflect.Array:
		return d.array(p, i, left, v)
	case reflect.Interface:
		return d.tree(i, left, v)
	case reflect.Float32, reflect.Float64:
		return d.float(p, i, v)
	case reflect.Invalid:
		return d.time(i, v)
	}
	return d.integer(i, v)
}

func (d *fastJSONDecoder) nullable(p *fastType, i, left int, v reflect.Value) int {
	switch {
	case d.data[i] == 'n':
		v.SetZero()
		return jsontext.SkipWord(d.data, i, "null")
	case p.kind == reflect.Map:
		return d.entries(p, i, left, v)
	case p.elem == nil:
		return d.base64(i, v)
	case p.kind == reflect.Slice:
		return d.elements(p, i, left, v)
	case v.IsNil():
		v.Set(reflect.New(v.Type().Elem()))
	}
	return d.value(p.elem, i, left, v.Elem())
}

// tree decodes into a nil any. Others take the general path, which follows a pointer in them.
func (d *fastJSONDecoder) tree(i, left int, v reflect.Value) int {
	if !v.IsNil() {
		return -1
	}
	p := jsonParser{data: d.data}
	x, end := p.value(i, left)
	if !d.validEnd(end) || jsontext.InvalidUnicode(d.data[i:end]) != "" {
		return -1
	}
	setAny(v, x)
	return end
}

func (d *fastJSONDecoder) bool(i int, v reflect.Value) int {
	end := jsontext.SkipWord(d.data, i, "true")
	isTrue := end >= 0
	if !isTrue {
		end = jsontext.SkipWord(d.data, i, "false")
	}
	if !d.validEnd(end) {
		return -1
	}
	v.SetBool(isTrue)
	return end
}

func (d *fastJSONDecoder) text(i int, v reflect.Value) int {
	end, simple := jsontext.ScanString(d.data, i)
	switch {
	case !d.validEnd(end) || d.data[i] != '"':
		return -1
	case simple:
		v.SetString(d.strings.text(d.data[i+1 : end-1]))
	case jsontext.InvalidUnicode(d.data[i:end]) != "":
		return -1 // which some callers reject
	default:
		v.SetString(jsontext.Unquote(d.data[i:end]))
	}
	return end
}

// content returns the raw bytes of the string at i. It fails if the string has escapes.
func (d *fastJSONDecoder) content(i int) (content []byte, end int) {
	end, simple := jsontext.ScanString(d.data, i)
	if !d.validEnd(end) || !simple || d.data[i] != '"' {
		return nil, -1
	}
	return d.data[i+1 : end-1], end
}

func (d *fastJSONDecoder) base64(i int, v reflect.Value) int {
	text, end := d.content(i)
	if end < 0 {
		return -1
	}
	content := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(content, text)
	if err != nil {
		return -1
	}
	v.SetBytes(content[:n])
	return end
}

func (d *fastJSONDecoder) time(i int, v reflect.Value) int {
	text, end := d.content(i)
	if end < 0 || v.Addr().Interface().(*time.Time).UnmarshalText(text) != nil { //nolint:forcetypeassert // guaranteed by the fastType
		return -1
	}
	return end
}

func (d *fastJSONDecoder) float(p *fastType, i int, v reflect.Value) int {
	f, end := readJSONFloat(d.data, i, p.floatBits())
	if !d.validEnd(end) {
		return -1
	}
	v.SetFloat(f)
	return end
}

func (d *fastJSONDecoder) integer(i int, v reflect.Value) int {
	n, neg, end := readJSONInteger(d.data, i)
	if !d.validEnd(end) || !setInteger(v, n, neg) {
		return -1
	}
	return end
}

// skipPast skips the separator c at i, and the space around it. It returns -1 if i is negative or
// something else is there.
func skipPast(data []byte, i int, c byte) int {
	if i = skipTo(data, i, c); i < 0 {
		return -1
	}
	return jsontext.SkipSpace(data, i)
}

// skipTo is like skipPast, but stops right after c.
func skipTo(data []byte, i int, c byte) int {
	if i < 0 {
		return -1
	}
	if i = jsontext.SkipSpace(data, i); i == len(data) || data[i] != c {
		return -1
	}
	return i + 1
}

// next skips the comma or closing bracket after the value that ends at i. more is true after a
// comma.
func (d *fastJSONDecoder) next(i int, bracket byte) (end int, more bool) {
	if end = skipPast(d.data, i, ','); end >= 0 {
		return end, true
	}
	return skipTo(d.data, i, bracket), false
}

// fields reads an object into a struct.
func (d *fastJSONDecoder) fields(p *fastType, i, left int, v reflect.Value) int {
	const maxFields = 64 // the bits of seen
	if i = skipPast(d.data, i, '{'); i < 0 || len(p.fields) > maxFields {
		return -1
	}
	if end := skipTo(d.data, i, '}'); end >= 0 {
		return end
	}
	next, seen := 0, uint64(0)
	for more := true; more; {
		n := next // keys are usually in field order
		if n < len(p.fields) && d.hasKey(i, p.fields[n].inJSON) {
			i += len(p.fields[n].inJSON)
		} else if n, i = d.key(p, i, left); i < 0 {
			return -1
		}
		if n >= 0 {
			if seen&(1<<n) != 0 {
				return -1
			}
			seen |= 1 << n
			next = n + 1
			f := &p.fields[n]
			i = d.value(f.fastType, jsontext.SkipSpace(d.data, i), left-1, f.of(v))
		}
		i, more = d.next(i, '}')
	}
	if seen == 0 {
		return -1 // the general path decides whether an object may match no field
	}
	return i
}

func (d *fastJSONDecoder) hasKey(i int, key string) bool {
	return len(d.data)-i >= len(key) && string(d.data[i:i+len(key)]) == key
}

// key consumes the key at i and its colon, and returns the index of the matching field. For
// an unknown key it also skips the value, and field is -1.
func (d *fastJSONDecoder) key(p *fastType, i, left int) (field, end int) {
	start := i
	text, i := d.content(i)
	if i = skipPast(d.data, i, ':'); i < 0 {
		return -1, -1
	}
	for n := range p.fields {
		if p.fields[n].name == string(text) {
			return n, i
		}
	}
	for n := range p.fields {
		if strings.EqualFold(p.fields[n].name, string(text)) {
			return -1, -1
		}
	}
	end = jsontext.SkipValue(d.data, i, left-1)
	if end < 0 || jsonLongInt(d.data[start:end]) || jsontext.InvalidUnicode(d.data[start:end]) != "" {
		return -1, -1
	}
	return -1, end
}
