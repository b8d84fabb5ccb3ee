package codec

import (
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// An encoding repeats each part that a value shares, so 62 structs that point to each other can need gigabytes. The encoder
// therefore stops at a limit. A value that is that large in memory too is then encoded after all, because a call within one
// process may carry it, and whoever sends it on applies the limit of its connection.

const (
	// defaultLimit applies if the sender knows no limit. It equals the default limit of a message.
	defaultLimit = 64 << 20
	// maxLimit applies if the sender's limit is larger or turned off.
	maxLimit = 1 << 30
	// maxRepetition is the factor by which sharing may enlarge a value beyond the limit.
	maxRepetition = 8
)

// errLimit unwinds an encoder that has reached its limit.
var errLimit = errors.New("reached the limit")

func init() { cborext.AppendWithin = appendWithin } //nolint:gochecknoinits // the function must not be exported

// appendWithin is [cborext.AppendWithin].
func appendWithin(c cborext.Codec, dst []byte, v any, limit int64) ([]byte, error) {
	switch within := int(min(limit, maxLimit)); c.(type) {
	case JSON:
		return encoder{limit: within}.appendJSON(dst, v)
	case packedJSON:
		return encoder{mode: packs, limit: within}.appendJSON(dst, v)
	case CBOR:
		return encoder{inCBOR: true, limit: within}.appendCBOR(dst, v)
	}
	if in, ok := v.(*generated.In); ok && !cborext.IsBinary(c) {
		return appendCustom(c, dst, in)
	}
	return c.Append(dst, v)
}

// appendLimited appends a whole value. e.limit is its size in bytes, or 0 for the default.
func (e encoder) appendLimited(dst []byte, v any) ([]byte, error) {
	limit := e.limit
	if limit <= 0 {
		limit = defaultLimit
	}
	e.limit = len(dst) + limit
	out, err := e.appendBuffered(dst, v)
	if err == nil || !errors.Is(err, errLimit) {
		return out, err
	}
	m := repetitionMeter{encoder: e, sizes: make(map[reference]float64)}
	if size := m.ofAny(v, MaxDepth); size > maxRepetition*m.distinct {
		return dst, fmt.Errorf("%w: it is cyclic, or repeats shared parts beyond the limit of %d bytes; "+
			"send each part once and refer to it by an ID, or raise MaxMessageBytes", cborext.ErrTooLarge, limit)
	}
	e.limit = 0
	return e.appendBuffered(dst, v)
}

// isFull reports whether the encoder must stop. Each struct asks that, and each list and map before an entry.
func (e encoder) isFull(dst []byte) bool { return len(dst) > e.limit && e.limit != 0 }

// A repetitionMeter compares the size of a value in memory with the size that it would have if it shared nothing. It visits
// each part once. Sizes are floats, because they can double a thousand times.
type repetitionMeter struct {
	encoder
	sizes    map[reference]float64 // of the parts that have been visited
	distinct float64               // counts each of them once
}

// A reference identifies the target of a pointer, a slice, a map or a string.
type reference struct {
	address uintptr
	length  int
	source  *source
}

func (m *repetitionMeter) ofAny(x any, depthLeft int) float64 {
	if wrapper, ok := x.(cborext.StrictText); ok {
		x = wrapper.Value
	}
	v := reflect.ValueOf(x)
	if in, ok := x.(*generated.In); ok {
		m.encoder, v = m.in(in), in.Value
	}
	if !v.IsValid() {
		return 0
	}
	return m.of(m.sourceOf(v.Type()), v, depthLeft)
}

// of returns the size of v if it shared nothing.
func (m *repetitionMeter) of(s *source, v reflect.Value, depthLeft int) float64 {
	const maxUntracked = 64 // remembering a smaller part would cost more than repeating it
	if s.typ == reflect.TypeFor[Value]() {
		encoded, _ := reflect.TypeAssert[Value](v)
		return m.ofAny(encoded.data, depthLeft)
	}
	at := reference{source: s}
	switch kind := v.Kind(); {
	case kind == reflect.Slice && v.Len() > 0, kind == reflect.String && v.Len() > maxUntracked:
		at.address, at.length = v.Pointer(), v.Len()
	case kind == reflect.Pointer, kind == reflect.Map:
		at.address = v.Pointer()
	}
	if at.address == 0 {
		return m.ofContent(s, v, depthLeft)
	}
	size, visited := m.sizes[at]
	if !visited {
		m.sizes[at] = math.Inf(1) // which a cycle finds
		size = m.ofContent(s, v, depthLeft)
		m.sizes[at] = size
	}
	m.distinct += wordSize
	return size + wordSize
}

// wordSize is the size of a reference or a scalar.
const wordSize = 8

func (m *repetitionMeter) ofContent(s *source, v reflect.Value, depthLeft int) (size float64) {
	switch kind := v.Kind(); {
	case depthLeft < -MaxDepth: // pointers count here, but not for the encoder
		return math.Inf(1)
	case kind == reflect.Interface && v.CanInterface():
		return m.ofAny(v.Interface(), depthLeft-1)
	case s.form == formPointer && !v.IsNil():
		return m.of(s.elem, v.Elem(), depthLeft-1)
	case s.form == formStruct:
		for i := range s.fields {
			if part, written := s.fields[i].resolve(v.Field(s.fields[i].index[0])); written {
				size += m.of(s.fields[i].source, part, depthLeft-1)
			}
		}
	case s.form == formMap:
		for key, elem := range v.Seq2() {
			size += m.ofContent(new(source), key, depthLeft) + m.of(s.elem, elem, depthLeft-1)
		}
	case (s.form == formSlice || s.form == formArray) && !s.bytes && s.numbers == nil:
		for i := range v.Len() {
			size += m.of(s.elem, v.Index(i), depthLeft-1)
		}
	case kind == reflect.Slice, kind == reflect.String, kind == reflect.Array:
		m.distinct += float64(v.Len())
		size = float64(v.Len())
	}
	m.distinct += wordSize
	return size + wordSize
}
