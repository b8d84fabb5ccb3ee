package codec

import (
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
)

// appendCBORContent appends a text or byte string.
func appendCBORContent[S string | []byte](dst []byte, major byte, content S) []byte {
	// Growing first saves the allocation for the head, but zeroes the memory, which append does not.
	const maxZeroed = 4 << 10
	if len(content) > maxZeroed {
		return bulk.Append(cborhead.Append(dst, major, uint64(len(content))), content)
	}
	if cap(dst)-len(dst) < cborhead.MaxSize+len(content) {
		dst = bulk.Grow(dst, cborhead.Size(len(content))+len(content))
	}
	return append(cborhead.Append(dst, major, uint64(len(content))), content...)
}

func appendCBORFloat(dst []byte, f float64) []byte {
	return binary.BigEndian.AppendUint64(append(slices.Grow(dst, cborFloat64Size), cborhead.Float64), math.Float64bits(f))
}

// appendCBORFloat32 appends the float32 v. It preserves a signaling NaN, which would not survive the conversion
// to float64.
func appendCBORFloat32(dst []byte, v reflect.Value) []byte {
	f := float32(v.Float())
	if math.IsNaN(float64(f)) {
		f, _ = reflect.TypeAssert[float32](v.Convert(reflect.TypeFor[float32]()))
	}
	return binary.BigEndian.AppendUint32(append(dst, cborhead.Float32), math.Float32bits(f))
}

// appendCBORTime appends t with tag 0. Years of more than four digits are rejected because RFC 3339
// cannot represent them.
func appendCBORTime(dst []byte, t time.Time) ([]byte, error) {
	if year := t.Year(); year < 0 || year > 9999 {
		return dst, fmt.Errorf("year %d is out of range: RFC 3339 allows 0 to 9999", year)
	}
	var scratch [len(time.RFC3339Nano)]byte
	text := t.AppendFormat(scratch[:0], time.RFC3339Nano)
	// appendCBORContent would move scratch to the heap.
	return append(cborhead.Append(append(dst, cborhead.Tag|tagTimeText), cborhead.Text, uint64(len(text))), text...), nil
}
