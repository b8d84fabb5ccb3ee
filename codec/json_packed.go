package codec

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext/packed"
)

// packedJSON is the codec of package packed. Its blocks are decoded directly only into the type that wrote them. In all other
// cases the value is expanded first, so the outcome is always that of JSON.
type packedJSON struct{}

func init() { packed.Codec = packedJSON{} } //nolint:gochecknoinits // the codec must not be exported

func (packedJSON) Name() string { return packed.Name }

func (packedJSON) Append(dst []byte, v any) ([]byte, error) { return packedEncoder.appendJSON(dst, v) }

func (packedJSON) Decode(data []byte, v any) error { return JSON{}.Decode(expandBlocks(data), v) }

func (packedJSON) decode(data []byte, v any, mode decodeMode) error {
	if decodeTyped(data, v, packedEncoder, mode) {
		return nil
	}
	return JSON{}.decode(expandBlocks(data), v, mode)
}

// expandBlocks returns the JSON that packed data stands for.
func expandBlocks(data []byte) (out []byte) {
	for text, b := range packed.Parts(data) {
		if len(text) == len(data) {
			return data
		}
		out = bulk.Append(out, text)
		width := b.Kind.Width()
		if width == 0 {
			out = base64.StdEncoding.AppendEncode(bulk.Grow(out, base64.StdEncoding.EncodedLen(len(b.Content))), b.Content)
			continue
		}
		start := len(out)
		n := len(b.Content) / width
		for k := range n {
			if k > 0 {
				out = append(reserve(out, start, k, n), ',')
			}
			var finite bool
			if out, finite = appendFinite(out, floatAt(b.Content, k, width), 8*width, b.Kind&packed.Fraction != 0); !finite {
				out = append(out, "NaN"...) // as malformed as its block
			}
		}
	}
	return out
}

func floatAt(content []byte, k, width int) float64 {
	if width == int(packed.Float32) {
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(content[4*k:])))
	}
	return math.Float64frombits(binary.LittleEndian.Uint64(content[8*k:]))
}

func appendBytesBlock(dst, data []byte) []byte {
	dst = packed.AppendHead(append(dst, '"'), packed.Bytes, len(data))
	return append(bulk.Append(dst, data), '"')
}

// blockLoops are the numberLoops of floats. Their methods report whether a block can stand for the list v.
type blockLoops interface {
	appendBlock(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool)
	decodeBlock(b packed.Block, v reflect.Value) bool
}

func (l floatLoops[T]) appendBlock(dst []byte, v reflect.Value, keepKind bool) (out []byte, ok bool) {
	s := sliceOf[T](v)
	kind := packed.Kind(l.bits / 8)
	size := len(s) * kind.Width()
	if !packed.Fits(size) {
		return dst, false
	}
	if keepKind {
		kind |= packed.Fraction
	}
	out = bulk.Grow(packed.AppendHead(dst, kind, size), size)
	for _, f := range s {
		switch {
		case !isFinite(float64(f)):
			return dst, false
		case l.bits == 32:
			out = binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(f)))
		default:
			out = binary.LittleEndian.AppendUint64(out, math.Float64bits(float64(f)))
		}
	}
	return out, true
}

func (l floatLoops[T]) decodeBlock(b packed.Block, v reflect.Value) bool {
	width := l.bits / 8
	if b.Kind.Width() != width { // a float32 is widened by way of its digits
		return false
	}
	makeSlice(v, len(b.Content)/width)
	s := sliceOf[T](v)
	for k := range s {
		f := floatAt(b.Content, k, width)
		if !isFinite(f) {
			v.SetZero()
			return false
		}
		s[k] = T(f)
	}
	return true
}

// block sets the slice v to the string or list at i, if that is one block of its own type. Otherwise it returns -1.
func (d *typedJSONDecoder) block(t *target, i, depthLeft int, v reflect.Value) int {
	b, end := packed.Read(d.data, i+1)
	if end < 0 || end == len(d.data) || !d.validEnd(end+1) {
		return -1
	}
	floats, _ := t.numbers.(blockLoops)
	switch around := [2]byte{d.data[i], d.data[end]}; {
	case t.bytes && b.Kind == packed.Bytes && around == [2]byte{'"', '"'}:
		v.SetBytes(slices.Clip(bulk.Clone(b.Content)))
	case floats != nil && around == [2]byte{'[', ']'} && depthLeft > 0 && v.Len() == 0 && floats.decodeBlock(b, v):
	default:
		return -1
	}
	return end + 1
}
