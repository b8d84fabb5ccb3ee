package cborext

import (
	"math/bits"

	"github.com/mpreg/mpreg/internal/cborhead"
)

// A Cursor reads the elements of an array in order.
type Cursor struct {
	rest    []byte
	tag     uint64 // as in Array
	width   int
	scratch [9]byte // holds the largest number
}

// Cursor returns a cursor at the first element of a.
func (a Array) Cursor() Cursor { return Cursor{rest: a.elements(), tag: a.tag, width: a.width} }

// Next returns the next element, which must exist, as a plain item. Floats keep their size. The item is valid until
// the next call.
func (c *Cursor) Next() []byte {
	size := c.width
	if size == 0 {
		size = skipScalar(c.rest, 0)
	}
	element := c.rest[:size]
	c.rest = c.rest[size:]
	if c.tag == 0 {
		return element
	}
	return appendNumber(c.scratch[:0], c.tag, element)
}

// appendLists appends the next elements as plain lists of the given shape.
func (c *Cursor) appendLists(dst []byte, shape []uint64) []byte {
	if len(shape) == 0 {
		return append(dst, c.Next()...)
	}
	dst = cborhead.Append(dst, cborhead.Array, shape[0])
	for range shape[0] {
		dst = c.appendLists(dst, shape[1:])
	}
	return dst
}

// appendNumber appends an element of a typed array as a plain item.
func appendNumber(dst []byte, tag uint64, element []byte) []byte {
	unused := 64 - 8*len(element) // bits
	var n uint64
	for _, b := range element {
		n = n<<8 | uint64(b)
	}
	if tag&typedLittle != 0 {
		n = bits.ReverseBytes64(n) >> unused
	}
	switch {
	case tag&typedFloat != 0:
		dst = append(dst, cborhead.Simple|(25+byte(tag&3)))
		for shift := 8 * (len(element) - 1); shift >= 0; shift -= 8 {
			dst = append(dst, byte(n>>shift))
		}
		return dst
	case tag&typedSigned != 0:
		return cborhead.AppendInt(dst, int64(n<<unused)>>unused)
	}
	return cborhead.Append(dst, cborhead.Uint, n)
}
