package wire

import (
	"encoding/binary"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// Promote converts the JSON value v to CBOR, and updates spans, the ordered positions of values within it.
// Unlike [codec.Value.In] it keeps the order of keys, and so of the spans. It reports false if CBOR cannot
// hold v; spans are then unspecified.
func Promote(v codec.Value, spans []codec.Span) (codec.Value, bool) {
	p := promoter{data: v.Bytes(), spans: spans}
	ok := p.value(jsontext.SkipSpace(p.data, 0), codec.MaxDepth) >= 0 && p.moved == len(spans)
	return codec.Raw(codec.CBOR{}, p.out), ok
}

// promoter holds the state of Promote.
type promoter struct {
	data, out []byte
	spans     []codec.Span
	moved     int // number of spans that refer to out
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
	start := len(p.out)
	count := uint32(0)
	isSpan := p.moved < len(p.spans) && p.spans[p.moved].Start == i
	isScalar := p.data[i] != '[' && p.data[i] != '{'
	var end int
	switch {
	case isSpan || isScalar:
		if end = jsontext.SkipValue(p.data, i, left); end < 0 || !p.append(p.data[i:end]) {
			return -1
		}
		if isSpan {
			p.spans[p.moved] = codec.Span{Start: start, End: len(p.out)}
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
			count++
			if len(seen) < int(count) || !p.append(key) {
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
	var err error
	p.out, err = codec.CBOR{}.Append(p.out, codec.Raw(codec.JSON{}, text))
	return err == nil
}
