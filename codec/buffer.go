package codec

import (
	"bytes"
	"sync"

	"github.com/mpreg/mpreg/internal/poison"
)

// buffers pools scratch buffers. The encoded size of a value is not known in advance, so a
// new slice would grow several times. Encoding into a scratch buffer and copying the result
// takes one allocation of the right size.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBuffer is the largest capacity that is returned to the pool.
const maxPooledBuffer = 64 << 10

// appendBuffered appends v to dst with write, through a scratch buffer if dst has no capacity.
func appendBuffered(dst []byte, v any, write func(dst []byte, v any, left int) ([]byte, error)) ([]byte, error) {
	if cap(dst) > 0 || allocatesOnce(v) {
		return write(dst, v, MaxDepth)
	}
	buf := buffers.Get().(*[]byte) //nolint:forcetypeassert // the pool holds nothing else
	defer buffers.Put(buf)
	out, err := write((*buf)[:0], v, MaxDepth)
	if err != nil {
		return dst, err
	}
	if cap(out) > maxPooledBuffer {
		return out, nil // a copy would cost more than the unused capacity
	}
	*buf = out
	dst = bytes.Clone(out)
	poison.Bytes(out)
	return dst, nil
}

// allocatesOnce reports whether encoding v takes one allocation even without a scratch buffer.
func allocatesOnce(v any) bool {
	switch v.(type) {
	case nil, bool, int, int64, uint64, float64, string, []byte, Value:
		return true
	}
	return false
}
