package wire

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// fastReader scans a JSON message. Its methods take the index of an element and return the
// index after it, or -1 if the fast path cannot handle the message.
type fastReader struct {
	data  []byte
	cache *CallTexts // set when decoding a request
}

// fieldSet is a bitmask of the object fields seen so far.
type fieldSet uint

// once marks field n as seen and returns end, or -1 if the field is a duplicate.
func (s *fieldSet) once(n, end int) int {
	if *s&(1<<n) != 0 {
		return -1
	}
	*s |= 1 << n
	return end
}

// message calls member for each top-level field, like [jsontext.WalkObject].
func (d *fastReader) message(member func(key []byte, i int) int) bool {
	end := d.object(jsontext.SkipSpace(d.data, 0), member)
	return end >= 0 && jsontext.SkipSpace(d.data, end) == len(d.data)
}

func (d *fastReader) object(i int, member func(key []byte, i int) int) int {
	if i >= len(d.data) || d.data[i] != '{' {
		return -1
	}
	return jsontext.WalkObject(d.data, i, codec.MaxDepth, member)
}

func (d *fastReader) list(i int, element func(n, i int) int) int {
	if i >= len(d.data) || d.data[i] != '[' {
		return -1
	}
	return jsontext.WalkArray(d.data, i, codec.MaxDepth, element)
}

// str reads a string into dst, which may be nil. It does not allocate if *dst already has
// that value.
func (d *fastReader) str(i int, dst *string) int {
	if i >= len(d.data) || d.data[i] != '"' {
		return -1
	}
	end, simple := jsontext.ScanString(d.data, i)
	switch {
	case end < 0 || dst == nil || simple && string(d.data[i+1:end-1]) == *dst:
	case simple:
		*dst = string(d.data[i+1 : end-1])
	default:
		*dst = jsontext.Unquote(d.data[i:end])
	}
	return end
}

// cachedString is like str but reuses or updates *cached, the previous message's value.
func (d *fastReader) cachedString(i int, cached, dst *string) int {
	end := d.str(i, cached)
	if end >= 0 {
		*dst = *cached
	}
	return end
}

func (d *fastReader) strs(i int, dst *[]string) int {
	*dst = []string{}
	return d.list(i, func(_, i int) int {
		var t string
		end := d.str(i, &t)
		*dst = append(*dst, t)
		return end
	})
}

func (d *fastReader) null(i int) int { return jsontext.SkipWord(d.data, i, "null") }

// value returns the value at i, which aliases the message. depth is its nesting depth.
func (d *fastReader) value(i, depth int) (v codec.Value, end int) {
	end = jsontext.SkipValue(d.data, i, codec.MaxDepth-depth)
	if end < 0 {
		return v, end
	}
	return codec.Raw(codec.JSON{}, d.data[i:end:end]), end
}

func (d *fastReader) values(i int, dst *map[string]codec.Value) int {
	*dst = make(map[string]codec.Value)
	return d.object(i, func(key []byte, i int) int {
		name := jsontext.Unquote(key)
		if _, dup := (*dst)[name]; dup {
			return -1
		}
		v, end := d.value(i, argumentDepth)
		(*dst)[name] = v
		return end
	})
}

// decode decodes the top-level field value at i into dst.
func (d *fastReader) decode(i int, dst any) int {
	v, end := d.value(i, 1)
	if end < 0 || v.Decode(dst) != nil {
		return -1
	}
	return end
}
