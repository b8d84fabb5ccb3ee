package codec

import (
	"encoding"
	"math"
	"reflect"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// byMethod decodes plain text with the text or JSON method of v, and a number with the latter, as UUIDs and decimals need. If
// ok is false, the item is of another kind and the method has not run.
func (d *typedCBORDecoder) byMethod(t *target, i int, v reflect.Value) (end int, ok bool) {
	if (t.form != formText && t.form != formJSON && t.form != formNumber) || i >= len(d.data) {
		return declined, false
	}
	// A method may keep or overwrite its input, so it gets a copy. The copies of one value share their allocations.
	if room := min(len(d.data)-i+maxFloatText, maxMethodText+len(`""`)); cap(d.copies)-len(d.copies) < room {
		d.copies = make([]byte, 0, min(len(d.data)-i+maxFloatText, 4*maxMethodText))
	}
	text, size := appendShortJSON(d.copies[len(d.copies):], d.data[i:])
	if size <= 0 || (t.form != formJSON && (text[0] == '"') != (t.form == formText)) {
		return declined, false
	}
	d.copies = text
	var err error
	switch t.form {
	case formNumber:
		v.SetString(string(text))
	case formText:
		err = marshaler.Receiver[encoding.TextUnmarshaler](v).UnmarshalText(slices.Clip(text[1 : len(text)-1]))
	default:
		err = marshaler.UnmarshalJSON(t.methods.Decode, slices.Clip(text), v)
	}
	if err != nil {
		return declined, true
	}
	return i + size, true
}

// appendShortJSON appends the JSON of the item at the start of data, if that is a common number or short plain text. It returns
// the size of the item, or else 0.
func appendShortJSON(dst, data []byte) (out []byte, size int) {
	major, n, start := cborhead.Read(data, 0)
	switch {
	case start < 0:
	case major == cborhead.Text && n <= maxMethodText && int(n) <= len(data)-start && isPlainText(data[start:start+int(n)]):
		return append(append(append(dst, '"'), data[start:start+int(n)]...), '"'), start + int(n)
	case major == cborhead.Uint:
		return strconv.AppendUint(dst, n, 10), start
	case data[0] == cborhead.Float64:
		if out, ok := appendFinite(dst, math.Float64frombits(n), 64, true); ok {
			return out, start
		}
	case major == cborhead.Tag && n == tagDecimal && cborhead.Is(data[start:], cborhead.Array):
		if out, size, err := cborext.AppendDecimal(dst, data); err == nil {
			return out, size
		}
	}
	return dst, 0
}

const (
	maxMethodText = 64
	maxFloatText  = 24
)
