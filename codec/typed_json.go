package codec

import (
	"encoding/base64"
	"reflect"
	"time"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// typedJSONDecoder is the typed path for JSON.
type typedJSONDecoder typedDecoder

// validEnd reports whether a value that ends at i may be set.
func (d *typedJSONDecoder) validEnd(i int) bool {
	return i >= 0 && (!d.rootIsScalar || jsontext.SkipSpace(d.data, i) == len(d.data))
}

// value sets v to the value at i, which may nest at most depthLeft levels.
func (d *typedJSONDecoder) value(t *target, i, depthLeft int, v reflect.Value) int {
	if i >= len(d.data) {
		return declined
	}
	switch t.typedForm {
	case formInt, formUint:
		return d.integer(i, v)
	case formString:
		return d.text(i, v)
	case formBool:
		return d.bool(i, v)
	case formFloat:
		return d.float(t, i, v)
	case formStruct:
		return d.fields(t, i, depthLeft, v)
	case formMessage:
		if d.data[i] != '{' {
			return declined
		}
		v.SetZero()
		return d.fields(t.message, i, depthLeft, v)
	case formPointer, formSlice, formMap:
		return d.nullable(t, i, depthLeft, v)
	case formArray:
		return d.array(t, i, depthLeft, v)
	case formAny:
		return d.tree(i, depthLeft, v)
	case formTime:
		return d.time(i, v)
	case formEnum:
		if name, end := d.content(i); end >= 0 && t.setEnum(v, name) {
			return end
		}
		return d.integer(i, v)
	}
	return (*typedDecoder)(d).general(t, i, depthLeft, v)
}

func (d *typedJSONDecoder) nullable(t *target, i, depthLeft int, v reflect.Value) int {
	if d.packed && t.form == formSlice {
		if end := d.block(t, i, depthLeft, v); end >= 0 {
			return end
		}
	}
	switch {
	case d.data[i] == 'n':
		if t.inMessage {
			return declined
		}
		if t.exact && d.hasUnusedMark(i) {
			return (*typedDecoder)(d).general(t, i, depthLeft, v)
		}
		v.SetZero()
		return jsontext.SkipWord(d.data, i, "null")
	case t.form == formMap:
		return d.entries(t, i, depthLeft, v)
	case t.bytes:
		return d.base64(t, i, v)
	case t.form == formSlice:
		return d.elements(t, i, depthLeft, v)
	case v.IsNil():
		v.Set(reflect.New(t.elem.typ))
	}
	return d.value(t.elem, i, depthLeft, v.Elem())
}

// tree decodes into a nil any. Others take the general path, which follows a pointer in them.
func (d *typedJSONDecoder) tree(i, depthLeft int, v reflect.Value) int {
	if !v.IsNil() {
		return declined
	}
	p := jsonParser{data: d.data}
	x, end := p.value(i, depthLeft)
	if !d.validEnd(end) || jsontext.InvalidUnicode(d.data[i:end]) != "" {
		return declined
	}
	setAny(v, x)
	return end
}

func (d *typedJSONDecoder) bool(i int, v reflect.Value) int {
	end := jsontext.SkipWord(d.data, i, "true")
	isTrue := end >= 0
	if !isTrue {
		end = jsontext.SkipWord(d.data, i, "false")
	}
	if !d.validEnd(end) {
		return declined
	}
	v.SetBool(isTrue)
	return end
}

func (d *typedJSONDecoder) text(i int, v reflect.Value) int {
	end, simple := jsontext.ScanString(d.data, i)
	switch {
	case !d.validEnd(end) || d.data[i] != '"':
		return declined
	case simple:
		v.SetString(d.strings.text(d.data[i+1 : end-1]))
	case jsontext.InvalidUnicode(d.data[i:end]) != "":
		return declined // which some callers reject
	default:
		v.SetString(jsontext.Unquote(d.data[i:end]))
	}
	return end
}

// content returns the raw bytes of the string at i. It fails if the string has escapes.
func (d *typedJSONDecoder) content(i int) (content []byte, end int) {
	end, simple := jsontext.ScanString(d.data, i)
	if !d.validEnd(end) || !simple || d.data[i] != '"' {
		return nil, declined
	}
	return d.data[i+1 : end-1], end
}

func (d *typedJSONDecoder) base64(t *target, i int, v reflect.Value) int {
	text, end := d.content(i)
	if end < 0 {
		return declined
	}
	content := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	n, err := base64.StdEncoding.Decode(content, text)
	if err != nil {
		return declined
	}
	t.setBytes(v, content[:n])
	return end
}

func (d *typedJSONDecoder) time(i int, v reflect.Value) int {
	text, end := d.content(i)
	if end < 0 || v.Addr().Interface().(*time.Time).UnmarshalText(text) != nil { //nolint:forcetypeassert // guaranteed by formTime
		return declined
	}
	return end
}

func (d *typedJSONDecoder) float(t *target, i int, v reflect.Value) int {
	f, end := readJSONFloat(d.data, i, t.floatBits())
	if !d.validEnd(end) {
		return declined
	}
	v.SetFloat(f)
	return end
}

func (d *typedJSONDecoder) integer(i int, v reflect.Value) int {
	n, neg, end := readJSONInteger(d.data, i)
	if !d.validEnd(end) || !setInteger(v, n, neg) {
		return declined
	}
	return end
}

// skipPast skips the separator c at i, and the space around it. It returns -1 if i is negative or
// something else is there.
func skipPast(data []byte, i int, c byte) int {
	if i = skipTo(data, i, c); i < 0 {
		return declined
	}
	return jsontext.SkipSpace(data, i)
}

// skipTo is like skipPast, but stops right after c.
func skipTo(data []byte, i int, c byte) int {
	if i < 0 {
		return declined
	}
	if i = jsontext.SkipSpace(data, i); i == len(data) || data[i] != c {
		return declined
	}
	return i + 1
}

// next skips the comma or closing bracket after the value that ends at i. more is true after a
// comma.
func (d *typedJSONDecoder) next(i int, bracket byte) (end int, more bool) {
	if end = skipPast(d.data, i, ','); end >= 0 {
		return end, true
	}
	return skipTo(d.data, i, bracket), false
}

// fields reads an object into a struct.
func (d *typedJSONDecoder) fields(t *target, i, depthLeft int, v reflect.Value) int {
	if i = skipPast(d.data, i, '{'); i < 0 || depthLeft == 0 {
		return declined
	}
	if end := skipTo(d.data, i, '}'); end >= 0 {
		return end
	}
	var seen fieldSet
	next := 0
	for more := true; more; {
		var f *targetField
		if next < len(t.order) && hasPrefixAt(d.data, i, t.order[next].encodedKey) { // keys are usually in order
			f = t.order[next]
			i = jsontext.SkipSpace(d.data, i+len(f.encodedKey))
		} else if f, i = d.key(t, i); i < 0 {
			return declined
		}
		end := declined
		switch {
		case f == nil:
			end = (*typedDecoder)(d).validate(i, depthLeft-1)
		case seen.add(f.number): // a duplicate key is declined
			next = f.position + 1
			if f.direct {
				end = d.value(f.target, i, depthLeft-1, f.of(v.Field(f.Index[0])))
			}
			if end < 0 {
				end = (*typedDecoder)(d).indirectField(f, i, depthLeft-1, v)
			}
		}
		i, more = d.next(end, '}')
	}
	if next == 0 {
		return declined // the general path decides whether an object may match no field
	}
	return i
}

// key consumes the key at i and its colon, and returns its field. That is nil for a key that may be ignored.
func (d *typedJSONDecoder) key(t *target, i int) (f *targetField, end int) {
	text, i := d.content(i)
	if i = skipPast(d.data, i, ':'); i < 0 {
		return nil, declined
	}
	return d.lookUpField(t, text, i)
}
