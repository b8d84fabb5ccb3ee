package codec

import (
	"encoding"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// byMethod decodes plain text with the text or JSON method of v, as UUIDs and decimals need. If ok is false, the item is of
// another kind and the method has not run.
func (d *typedCBORDecoder) byMethod(t *target, i int, v reflect.Value) (end int, ok bool) {
	if t.form != formText && t.form != formJSON {
		return declined, false
	}
	major, n, start := cborhead.Read(d.data, i)
	if start < 0 || major != cborhead.Text || n > maxMethodText || int(n) > len(d.data)-start || !isPlainText(d.data[start:start+int(n)]) {
		return declined, false
	}
	end = start + int(n)
	// A method may keep or overwrite its input, so it gets a copy. The copies of one value share their allocations.
	if cap(d.copies)-len(d.copies) < int(n)+len(`""`) {
		d.copies = make([]byte, 0, min(len(d.data)-start+len(`""`), 4*maxMethodText))
	}
	quoted := append(append(append(d.copies[len(d.copies):], '"'), d.data[start:end]...), '"')
	d.copies = quoted
	var err error
	if t.form == formText {
		err = marshaler.Receiver[encoding.TextUnmarshaler](v).UnmarshalText(slices.Clip(quoted[1 : len(quoted)-1]))
	} else {
		err = marshaler.UnmarshalJSON(t.methods.Decode, slices.Clip(quoted), v)
	}
	if err != nil {
		return declined, true
	}
	return end, true
}

const maxMethodText = 64
