package codec

import (
	"bytes"
	"math/bits"

	"github.com/mpreg/mpreg/internal/bulk"
)

// scratchSize is the size of a scratch buffer. The encoded size of a value is not known in advance, so a
// new slice would grow several times. Encoding into a scratch buffer and copying the result
// takes one allocation of the right size.
const scratchSize = 64 << 10

// appendBuffered appends v to dst, through a scratch buffer if dst has no capacity.
func (e encoder) appendBuffered(dst []byte, v any) ([]byte, error) {
	if cap(dst) > 0 || allocatesOnce(v) {
		return e.append(dst, v, MaxDepth)
	}
	scratch := bulk.Get(scratchSize)
	out, err := e.append(scratch, v, MaxDepth)
	switch {
	case err != nil:
	case cap(out) > cap(scratch):
		dst = out // a copy would cost more than the unused capacity
	default:
		dst = bytes.Clone(out)
		scratch = out
	}
	bulk.Put(scratch)
	return dst, err
}

// allocatesOnce reports whether encoding v takes one allocation even without a scratch buffer.
func allocatesOnce(v any) bool {
	switch v.(type) {
	case nil, bool, int, int64, uint64, float64, string, []byte, Value:
		return true
	}
	return false
}

// reserve is called before each element of a list of n, which began at dst[start]. done elements
// are written. Whenever their number has quadrupled, it grows dst for as many as will be written by
// the next time. Plain append grows by a quarter, and so would copy a long list five times over.
func reserve(dst []byte, start, done, n int) []byte {
	if done&(done-1) != 0 || done < 16 {
		return dst
	}
	return extrapolate(dst, start, done, n)
}

// extrapolate is the slow part of reserve, which is inlined. done is a power of two.
func extrapolate(dst []byte, start, done, n int) []byte {
	if bits.TrailingZeros(uint(done))%2 != 0 {
		return dst
	}
	size := int(int64(len(dst)-start) * int64(min(n-done, 3*done)) / int64(done))
	if size <= cap(dst)-len(dst) {
		return dst
	}
	return bulk.Grow(dst, size+size/16) // later elements may be longer
}
