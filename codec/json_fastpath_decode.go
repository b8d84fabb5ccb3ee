package codec

import (
	"bytes"
	"encoding/base64"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// decodeJSON decodes data into v, which has type p, in one pass. It reports false if data
// is malformed or unusual: null for a number, 2.0 for an integer, a key in a different
// case, or an unpaired surrogate. The caller must then fall back to the general path, which
// also reports errors. Any parts of v that were already set hold values from data.
func (p *fastType) decodeJSON(data []byte, v reflect.Value) bool {
	d := fastJSONDecoder{data, p.depth == 0}
	end := d.value(p, jsontext.SkipSpace(data, 0), MaxDepth, v)
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data)
}

// fastJSONDecoder is the JSON fast path. Its methods return the index after the consumed input,
// or -1 to fall back to the general path.
type fastJSONDecoder struct {
	data   []byte
	scalar bool // the destination is a scalar, which is not set if there is trailing data
}

// validEnd reports whether a value that ends at i may be set.
func (d fastJSONDecoder) validEnd(i int) bool {
	return i >= 0 && (!d.scalar || jsontext.SkipSpace(d.data, i) == len(d.data))
}

// value sets v to the value at i, which may nest at most left levels.
func (d fastJSONDecoder) value(p *fastType, i, left int, v reflect.Value) int {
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
	case reflect.Pointer:
		if d.data[i] == 'n' {
			v.SetZero()
			return jsontext.SkipWord(d.data, i, "null")
		}
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return d.value(p.elem, i, left, v.Elem())
	case reflect.Slice:
		switch {
		case d.data[i] == 'n':
			v.SetZero()
			return jsontext.SkipWord(d.data, i, "null")
		case p.elem == nil:
			return d.base64(i, v)
		}
		return d.elements(p, i, left, v)
	case reflect.Array:
		return d.bytes(i, v.Bytes())
	case reflect.Float32, reflect.Float64:
		return d.float(p, i, v)
	case reflect.Invalid:
		return d.time(i, v)
	}
	return d.integer(i, v)
}

func (d fastJSONDecoder) bool(i int, v reflect.Value) int {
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

func (d fastJSONDecoder) text(i int, v reflect.Value) int {
	end, simple := jsontext.ScanString(d.data, i)
	switch {
	case !d.validEnd(end) || d.data[i] != '"':
		return -1
	case simple:
		v.SetString(bulk.String(d.data[i+1 : end-1]))
	case jsontext.InvalidUnicode(d.data[i:end]) != "":
		return -1 // which some callers reject
	default:
		v.SetString(jsontext.Unquote(d.data[i:end]))
	}
	return end
}

// content returns the raw bytes of the string at i. It fails if the string has escapes.
func (d fastJSONDecoder) content(i int) (content []byte, end int) {
	end, simple := jsontext.ScanString(d.data, i)
	if !d.validEnd(end) || !simple || d.data[i] != '"' {
		return nil, -1
	}
	return d.data[i+1 : end-1], end
}

func (d fastJSONDecoder) base64(i int, v reflect.Value) int {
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

func (d fastJSONDecoder) time(i int, v reflect.Value) int {
	text, end := d.content(i)
	if end < 0 || v.Addr().Interface().(*time.Time).UnmarshalText(text) != nil { //nolint:forcetypeassert // guaranteed by the fastType
		return -1
	}
	return end
}

func (d fastJSONDecoder) float(p *fastType, i int, v reflect.Value) int {
	end := jsontext.SkipNumber(d.data, i)
	if !d.validEnd(end) {
		return -1
	}
	bits := 64
	if p.kind == reflect.Float32 {
		bits = 32
	}
	f, err := strconv.ParseFloat(string(d.data[i:end]), bits)
	if err != nil {
		return -1
	}
	v.SetFloat(f)
	return end
}

func (d fastJSONDecoder) integer(i int, v reflect.Value) int {
	negative := d.data[i] == '-'
	if negative {
		i++
	}
	n, end := d.digits(i)
	switch {
	case !d.validEnd(end), end < len(d.data) && (d.data[end] == '.' || d.data[end]|0x20 == 'e'):
		return -1
	case v.CanUint():
		if negative || v.OverflowUint(n) {
			return -1
		}
		v.SetUint(n)
		return end
	case negative && n <= 1<<63:
		n = -n
	case negative || n > math.MaxInt64:
		return -1
	}
	if v.OverflowInt(int64(n)) {
		return -1
	}
	v.SetInt(int64(n))
	return end
}

// digits parses an unsigned integer of up to 19 digits.
func (d fastJSONDecoder) digits(i int) (n uint64, end int) {
	const maxLen = 19 // always fits in 64 bits
	start := i
	for ; i < len(d.data) && jsontext.IsDigit(d.data[i]); i++ {
		n = n*10 + uint64(d.data[i]-'0')
	}
	if size := i - start; size == 0 || size > maxLen || size > 1 && d.data[start] == '0' {
		return 0, -1
	}
	return n, i
}

// bytes decodes a list of exactly len(out) numbers.
func (d fastJSONDecoder) bytes(i int, out []byte) int {
	if d.data[i] != '[' {
		return -1
	}
	for k := range out {
		n, end := d.digits(jsontext.SkipSpace(d.data, i+1))
		if end < 0 || n > math.MaxUint8 {
			return -1
		}
		out[k] = byte(n)
		i = jsontext.SkipSpace(d.data, end)
		if i >= len(d.data) || d.data[i] != ',' && k < len(out)-1 {
			return -1
		}
	}
	if len(out) == 0 {
		i = jsontext.SkipSpace(d.data, i+1)
	}
	if i >= len(d.data) || d.data[i] != ']' {
		return -1
	}
	return i + 1
}

// elements decodes a list into an empty slice. Other slices take the general path, which
// decodes into existing elements.
func (d fastJSONDecoder) elements(p *fastType, i, left int, v reflect.Value) int {
	if d.data[i] != '[' || v.Len() > 0 {
		return -1
	}
	i = jsontext.SkipSpace(d.data, i+1)
	if i < len(d.data) && d.data[i] == ']' {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return i + 1
	}
	v.SetZero() // the backing array may be shared
	v.Grow(d.initialCap(p.elem, i, v.Type().Elem().Size()))
	for n := 0; ; n++ {
		if n == v.Cap() {
			v.Grow(1)
		}
		v.SetLen(n + 1)
		i = d.value(p.elem, i, left-1, v.Index(n))
		end := d.next(i, ']')
		if end < 0 {
			v.SetZero()
			return -1
		}
		if d.data[end-1] == ']' {
			return end
		}
		i = jsontext.SkipSpace(d.data, end)
	}
}

// next skips the comma or closing bracket after the value that ends at i.
func (d fastJSONDecoder) next(i int, bracket byte) int {
	if i < 0 {
		return -1
	}
	i = jsontext.SkipSpace(d.data, i)
	if i >= len(d.data) || d.data[i] != ',' && d.data[i] != bracket {
		return -1
	}
	return i + 1
}

// initialCap estimates the capacity for a list whose first element is at i. For numbers it counts
// commas. Other elements may contain commas, so they get one cache line.
func (d fastJSONDecoder) initialCap(elem *fastType, i int, size uintptr) int {
	if elem.kind < reflect.Bool || elem.kind > reflect.Float64 {
		const line = 64
		return int(line / max(size, 1))
	}
	end := max(bytes.IndexByte(d.data[i:], ']'), 0)
	return bytes.Count(d.data[i:i+end], comma) + 1
}

var comma = []byte{','}

// fields reads an object into a struct.
func (d fastJSONDecoder) fields(p *fastType, i, left int, v reflect.Value) int {
	const maxFields = 64 // the bits of seen
	if d.data[i] != '{' || len(p.fields) > maxFields {
		return -1
	}
	i = jsontext.SkipSpace(d.data, i+1)
	if i < len(d.data) && d.data[i] == '}' {
		return i + 1
	}
	next, seen := 0, uint64(0)
	for {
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
		if i = d.next(i, '}'); i < 0 {
			return -1
		}
		if d.data[i-1] == '}' {
			break
		}
		i = jsontext.SkipSpace(d.data, i)
	}
	if seen == 0 {
		return -1 // the general path decides whether an object may match no field
	}
	return i
}

func (d fastJSONDecoder) hasKey(i int, key string) bool {
	return len(d.data)-i >= len(key) && string(d.data[i:i+len(key)]) == key
}

// key consumes the key at i and its colon, and returns the index of the matching field. For
// an unknown key it also skips the value, and field is -1.
func (d fastJSONDecoder) key(p *fastType, i, left int) (field, end int) {
	start := i
	text, i := d.content(i)
	if i < 0 {
		return -1, -1
	}
	i = jsontext.SkipSpace(d.data, i)
	if i >= len(d.data) || d.data[i] != ':' {
		return -1, -1
	}
	for n := range p.fields {
		if p.fields[n].name == string(text) {
			return n, i + 1
		}
	}
	for n := range p.fields {
		if strings.EqualFold(p.fields[n].name, string(text)) {
			return -1, -1
		}
	}
	end = jsontext.SkipValue(d.data, jsontext.SkipSpace(d.data, i+1), left-1)
	if end < 0 || jsonLongInt(d.data[start:end]) || jsontext.InvalidUnicode(d.data[start:end]) != "" {
		return -1, -1
	}
	return -1, end
}
