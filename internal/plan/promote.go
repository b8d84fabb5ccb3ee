package plan

import (
	"encoding/binary"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// A result takes the codec of the argument or list that it is placed in, and JSON would turn its bytes into
// text and its arrays into lists. For a caller that takes CBOR values as they are, the container is promoted
// to CBOR instead. It stays JSON if that fails, as it does for a number that only JSON holds exactly.

// KeepCBOR turns on promotion.
func (p *Plan) KeepCBOR() { p.keepCBOR = true }

// EncodeList encodes the results of a fan-out as a list, in c unless it is promoted.
func (p *Plan) EncodeList(c codec.Codec, values []codec.Value) (codec.Value, error) {
	if p.keepCBOR && isJSON(c) && slices.ContainsFunc(values, isCBOR) {
		if v, err := codec.Encode(codec.CBOR{}, values); err == nil {
			return v, nil
		}
	}
	return codec.Encode(c, values)
}

func isJSON(c codec.Codec) bool { return c.Name() == codec.JSON{}.Name() }

func isCBOR(v codec.Value) bool { return v.Codec().Name() == codec.CBOR{}.Name() }

// hasCBOR reports whether o, which may be nil, is a list with an element in CBOR.
func (o *Override) hasCBOR() bool {
	return o != nil && slices.ContainsFunc(o.Elements, func(element Override) bool { return isCBOR(element.Value) })
}

// promote returns the argument v and its bindings in CBOR, and reports whether parts or overrides call
// for that.
func (s *splicer) promote(v codec.Value, bindings []Binding, parts []Part, overrides []*Override) (codec.Value, []Binding, bool) {
	if !s.keepCBOR || bindings[0].Whole() || !isJSON(v.Codec()) ||
		!slices.ContainsFunc(parts, func(p Part) bool { return isCBOR(p.Value) }) && !slices.ContainsFunc(overrides, (*Override).hasCBOR) {
		return v, nil, false
	}
	p := promoter{data: v.Bytes(), bindings: slices.Clone(bindings)}
	if p.value(jsontext.SkipSpace(p.data, 0), codec.MaxDepth) < 0 || p.moved < len(bindings) {
		return v, nil, false
	}
	return codec.Raw(codec.CBOR{}, p.out), p.bindings, true
}

// A promoter converts JSON to CBOR, and moves the spans of bindings along. Unlike [codec.Value.In] it keeps
// the order of keys, and so of the bindings.
type promoter struct {
	data, out []byte
	bindings  []Binding
	moved     int // number of bindings whose spans are in out
}

// First bytes of a CBOR array and a map whose length follows in 32 bits.
const (
	cborArray32 = 0x9a
	cborMap32   = 0xba
)

// value converts the value at i, and returns the index after it or -1.
func (p *promoter) value(i, left int) int {
	if i >= len(p.data) {
		return -1
	}
	start, count := len(p.out), uint32(0)
	bound := p.moved < len(p.bindings) && p.bindings[p.moved].Span.Start == i
	var end int
	switch {
	case bound || p.data[i] != '[' && p.data[i] != '{':
		if end = jsontext.SkipValue(p.data, i, left); end < 0 || !p.append(p.data[i:end]) {
			return -1
		}
		if bound {
			p.bindings[p.moved].Span = codec.Span{Start: start, End: len(p.out)}
			p.moved++
		}
		return end
	case p.data[i] == '[':
		p.out = append(p.out, cborArray32, 0, 0, 0, 0)
		end = jsontext.WalkArray(p.data, i, left, func(_, i int) int {
			count++
			return p.value(i, left-1)
		})
	default:
		p.out = append(p.out, cborMap32, 0, 0, 0, 0)
		seen := make(map[string]bool) // CBOR allows no duplicate
		end = jsontext.WalkObject(p.data, i, left, func(key []byte, i int) int {
			seen[jsontext.Unquote(key)] = true
			if count++; len(seen) < int(count) || !p.append(key) {
				return -1
			}
			return p.value(i, left-1)
		})
	}
	binary.BigEndian.PutUint32(p.out[start+1:], count)
	return end
}

// append converts a whole JSON value, and reports whether it could.
func (p *promoter) append(text []byte) bool {
	v, err := codec.Raw(codec.JSON{}, text).In(codec.CBOR{})
	p.out = append(p.out, v.Bytes()...)
	return err == nil
}
