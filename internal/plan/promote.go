package plan

import (
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// A result takes the codec of the argument or list that it is placed in, and JSON would turn its bytes into
// text and its arrays into lists. For a caller that takes CBOR values as they are, the container is promoted
// to CBOR instead. It stays JSON if that fails, as it does for a repeated key.

// KeepCBOR turns on promotion.
func (p *Plan) KeepCBOR() { p.keepCBOR = true }

// EncodeList encodes the results of a fan-out as a list, in c unless it is promoted. It may modify values. It
// fails with [wire.ErrTooLarge] if converting them to JSON would exceed limit bytes.
func (p *Plan) EncodeList(c codec.Codec, values []codec.Value, limit int) (codec.Value, error) {
	if p.keepCBOR && isJSON(c) && slices.ContainsFunc(values, isCBOR) {
		if v, err := codec.Encode(codec.CBOR{}, values); err == nil {
			return v, nil
		}
	}
	for i, v := range values {
		if isJSON(c) && isCBOR(v) {
			var err error
			if values[i], err = wire.Convert(v, c, limit); err != nil {
				return codec.Value{}, fmt.Errorf("element %d: %w", i, err)
			}
		}
		limit -= len(values[i].Bytes())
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
	spans, moved := make([]codec.Span, len(bindings)), slices.Clone(bindings)
	for n := range bindings {
		spans[n] = bindings[n].Span
	}
	promoted, ok := wire.Promote(v, spans)
	for n := range moved {
		moved[n].Span = spans[n]
	}
	return promoted, moved, ok
}
