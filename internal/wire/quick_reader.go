package wire

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// fastReader scans a JSON message. Its methods take the index of an element and return the
// index after it, or -1 if the fast path cannot handle the message.
type quickReader struct {
	data   []byte
	before *CallTexts // set when decoding a request
}

// fieldSet is a bitmask of the object fields seen so far.
type members uint

// once marks field n as seen and returns end, or -1 if the field is a duplicate.
func (m *members) once(n, end int) int {
	if *m&(1<<n) != 0 {
		return -1
	}
	*m |= 1 << n
	return end
}

// message calls member for each top-level field, like [jsontext.WalkObject].
func (q *quickReader) message(member func(key []byte, i int) int) bool {
	end := q.object(jsontext.SkipSpace(q.data, 0), member)
	return end >= 0 && jsontext.SkipSpace(q.data, end) == len(q.data)
}

func (q *quickReader) object(i int, member func(key []byte, i int) int) int {
	if i >= len(q.data) || q.data[i] != '{' {
		return -1
	}
	return jsontext.WalkObject(q.data, i, codec.MaxDepth, member)
}

func (q *quickReader) list(i int, element func(n, i int) int) int {
	if i >= len(q.data) || q.data[i] != '[' {
		return -1
	}
	return jsontext.WalkArray(q.data, i, codec.MaxDepth, element)
}

// str reads a string into dst, which may be nil. It does not allocate if *dst already has
// that value.
func (q *quickReader) text(i int, into *string) int {
	if i >= len(q.data) || q.data[i] != '"' {
		return -1
	}
	end, simple := jsontext.ScanString(q.data, i)
	switch {
	case end < 0 || into == nil || simple && string(q.data[i+1:end-1]) == *into:
	case simple:
		*into = string(q.data[i+1 : end-1])
	default:
		*into = jsontext.Unquote(q.data[i:end])
	}
	return end
}

// cachedString is like str but reuses or updates *cached, the previous message's value.
func (q *quickReader) same(i int, before, into *string) int {
	end := q.text(i, before)
	if end >= 0 {
		*into = *before
	}
	return end
}

func (q *quickReader) texts(i int, into *[]string) int {
	*into = []string{}
	return q.list(i, func(_, i int) int {
		var t string
		end := q.text(i, &t)
		*into = append(*into, t)
		return end
	})
}

func (q *quickReader) null(i int) int { return jsontext.SkipWord(q.data, i, "null") }

// value returns the value at i, which aliases the message. depth is its nesting depth.
func (q *quickReader) value(i, depth int) (v codec.Value, end int) {
	end = jsontext.SkipValue(q.data, i, codec.MaxDepth-depth)
	if end < 0 {
		return v, end
	}
	return codec.Raw(codec.JSON{}, q.data[i:end:end]), end
}

func (q *quickReader) values(i int, into *map[string]codec.Value) int {
	*into = make(map[string]codec.Value)
	return q.object(i, func(key []byte, i int) int {
		name := jsontext.Unquote(key)
		if _, again := (*into)[name]; again {
			return -1
		}
		v, end := q.value(i, argumentDepth)
		(*into)[name] = v
		return end
	})
}

// decode decodes the top-level field value at i into dst.
func (q *quickReader) decoded(i int, into any) int {
	v, end := q.value(i, 1)
	if end < 0 || v.Decode(into) != nil {
		return -1
	}
	return end
}
