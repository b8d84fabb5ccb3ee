package cborext

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/cborhead"
)

const (
	// maxDimensions is the limit of NumPy.
	maxDimensions = 64

	// listsPerByte limits the lists that an array expands to, relative to its encoded size. The shape
	// [16000000, 0] takes only ten bytes.
	listsPerByte = 4
)

// Bits of the tag of a typed array (RFC 8746, section 2.1). The lowest two give the size.
const (
	typedLittle = 1 << 2
	typedSigned = 1 << 3
	typedFloat  = 1 << 4
)

// Tags of the typed arrays that Go slices can copy.
const (
	tagUint8   = 64
	tagClamped = 68 // uint8 too
	tagFloat32 = 85 // little-endian
	tagFloat64 = 86
)

// An Array is a typed array or a multi-dimensional one, in row-major order. It aliases the data that it
// was read from, unless that was in column-major order.
type Array struct {
	shape   []uint64 // empty for a single element
	tag     uint64   // of the typed array; 0 if the elements are ordinary items
	data    []byte   // the elements
	width   int      // of each element in bytes; 0 for items of different sizes
	offsets []int    // of each element in data, and of their end; set by Index if width is 0
	size    int      // of the encoded item
}

// ReadArray reads the array at the start of data, and also returns the size of the item.
func ReadArray(data []byte) (a Array, size int, err error) {
	_, tag, i := cborhead.Read(data, 0)
	if tag != tagShaped && tag != tagByColumns {
		count, end, err := a.readElements(data, 0)
		a.shape = []uint64{count}
		a.size = end
		return a, end, err
	}
	_, parts, i := cborhead.Read(data, i)
	major, dimensions, i := cborhead.Read(data, i)
	if i < 0 || parts != 2 || major != cborhead.Array || dimensions > maxDimensions {
		return a, 0, fmt.Errorf("a multi-dimensional array (tag 40) must be a shape of at most %d lengths and the elements", maxDimensions)
	}
	a.shape = make([]uint64, dimensions)
	for k := range a.shape {
		if major, a.shape[k], i = cborhead.Read(data, i); i < 0 || major != cborhead.Uint {
			return a, 0, errors.New("the shape of an array (tag 40) must be non-negative integers")
		}
	}
	count, end, err := a.readElements(data, i)
	if err == nil && count != product(a.shape) {
		err = fmt.Errorf("an array (tag 40) of shape %v cannot have %d elements", a.shape, count)
	}
	if err == nil && tag == tagByColumns {
		a.transpose()
	}
	a.size = end
	return a, end, err
}

// transpose copies elements that are in column-major order into row-major order.
func (a *Array) transpose() {
	a.Index()
	flat := *a
	flat.shape = []uint64{product(a.shape)}
	a.data, a.offsets = bulk.Grow(nil, len(a.data)), nil
	for position := range flat.shape[0] {
		from := uint64(0)
		for _, length := range slices.Backward(a.shape) {
			from = from*length + position%length
			position /= length
		}
		element, _ := flat.At(int(from))
		a.data = append(a.data, element.elements()...)
	}
}

// product multiplies lengths. It saturates instead of overflowing.
func product(shape []uint64) uint64 {
	n := uint64(1)
	for _, length := range shape {
		var overflow uint64
		if overflow, n = bits.Mul64(n, length); overflow != 0 {
			n = math.MaxUint64
		}
	}
	return n
}

// readElements reads the typed array or the list at i.
func (a *Array) readElements(data []byte, i int) (count uint64, end int, err error) {
	major, n, start := cborhead.Read(data, i)
	if major == cborhead.Array {
		end, err = a.readItems(data, start, n)
		return n, end, err
	}
	if a.data, end = byteString(data, start); end < 0 || major != cborhead.Tag || kindOf(n, cborhead.Bytes) != KindArray {
		return 0, 0, errors.New("the elements of an array must be a typed array or a list")
	}
	a.tag, a.width = n, 1<<(n&3)
	if n&typedFloat != 0 {
		a.width *= 2
	}
	switch {
	case a.width > 8:
		return 0, 0, fmt.Errorf("typed arrays with tag %d are not supported", n)
	case len(a.data)%a.width != 0:
		return 0, 0, fmt.Errorf("a typed array (tag %d) of %d bytes does not hold whole elements of %d", n, len(a.data), a.width)
	}
	return uint64(len(a.data) / a.width), end, nil
}

// readItems reads n ordinary items at start. They must not be containers, so that arrays never nest.
func (a *Array) readItems(data []byte, start int, n uint64) (end int, err error) {
	if n > uint64(len(data)-start) {
		return 0, errMalformed
	}
	a.width = 1
	end = start
	for range n {
		next := skipScalar(data, end)
		if next < 0 {
			return 0, errors.New("the elements of an array (tag 40) must be numbers, booleans, strings, times or null")
		}
		if next != end+1 { // booleans need no offsets
			a.width = 0
		}
		end = next
	}
	a.data = data[start:end]
	return end, nil
}

// Index prepares a for repeated calls of At, each of which would otherwise scan elements of different sizes.
func (a *Array) Index() {
	if a.width > 0 || a.offsets != nil {
		return
	}
	a.offsets = make([]int, product(a.shape)+1)
	for k := 1; k < len(a.offsets); k++ {
		a.offsets[k] = skipScalar(a.data, a.offsets[k-1])
	}
}

// Shape returns the length of each dimension. The caller must not modify it.
func (a Array) Shape() []uint64 { return a.shape }

// skipScalar returns the index after the item at i, or -1 if it is malformed, a container or not plain.
func skipScalar(data []byte, i int) int {
	if kind, _ := KindOf(data[i:]); kind != Other || CheckTags(data[i:]) != nil {
		return -1
	}
	major, n, i := cborhead.Read(data, i)
	for major == cborhead.Tag {
		major, n, i = cborhead.Read(data, i)
	}
	switch {
	case i < 0, major == cborhead.Array, major == cborhead.Map:
		return -1
	case major != cborhead.Bytes && major != cborhead.Text:
		return i
	case n > uint64(len(data)-i):
		return -1
	}
	return i + int(n)
}

// At returns the part of a with the given first index: a row, or a single element.
func (a Array) At(index int) (row Array, ok bool) {
	if len(a.shape) == 0 || index < 0 || uint64(index) >= a.shape[0] {
		return Array{}, false
	}
	a.Index()
	row = a
	row.shape = a.shape[1:]
	count := int(product(row.shape)) // at most the number of elements, because the first length is not 0
	if a.offsets != nil {
		row.offsets = a.offsets[index*count : (index+1)*count+1]
	} else {
		row.data = a.data[index*count*a.width : (index+1)*count*a.width]
	}
	return row, true
}

// elements returns the encoded elements.
func (a Array) elements() []byte {
	if a.offsets != nil {
		return a.data[a.offsets[0]:a.offsets[len(a.offsets)-1]]
	}
	return a.data
}

// Append appends a as an array of the same type, or as a plain item if it is a single element.
func (a Array) Append(dst []byte) []byte {
	if len(a.shape) == 0 {
		cursor := a.Cursor()
		return append(dst, cursor.Next()...)
	}
	if len(a.shape) > 1 || a.tag == 0 {
		dst = cborhead.Append(append(appendMarked(dst, tagShaped), cborhead.Array|2), cborhead.Array, uint64(len(a.shape)))
		for _, length := range a.shape {
			dst = cborhead.Append(dst, cborhead.Uint, length)
		}
	}
	if a.tag == 0 {
		dst = cborhead.Append(dst, cborhead.Array, product(a.shape))
	} else {
		dst = cborhead.Append(appendMarked(dst, a.tag), cborhead.Bytes, uint64(len(a.data)))
	}
	return bulk.Append(dst, a.elements())
}

// AppendRows appends a as a plain list of its rows, each of which is still an array if it has dimensions.
func (a Array) AppendRows(dst []byte) ([]byte, error) {
	if len(a.shape) < 2 || product(a.shape) == 0 { // the rows of an empty array would be mostly shape
		return a.AppendPlain(dst)
	}
	if _, _, err := a.Expansion(); err != nil {
		return nil, err
	}
	a.Index()
	dst = cborhead.Append(bulk.Grow(dst, a.size), cborhead.Array, a.shape[0])
	for k := range int(a.shape[0]) {
		row, _ := a.At(k)
		dst = row.Append(dst)
	}
	return dst, nil
}

// AppendPlain appends a as nested plain lists.
func (a Array) AppendPlain(dst []byte) ([]byte, error) {
	if _, _, err := a.Expansion(); err != nil {
		return nil, err
	}
	cursor := a.Cursor()
	return cursor.appendLists(bulk.Grow(dst, a.size+int(product(a.shape))), a.shape), nil
}

// Expansion returns the number of lists and elements in the plain form of a. It fails if they are out of
// proportion to the size of a.
func (a Array) Expansion() (lists, elements uint64, err error) {
	budget := listsPerByte * uint64(a.size)
	for k := range a.shape {
		level := product(a.shape[:k])
		if level > budget-lists {
			return 0, 0, fmt.Errorf("an array of shape %v is too large to convert to lists", a.shape)
		}
		lists += level
	}
	return lists, product(a.shape), nil
}

// ExpandedSize estimates the bytes of memory that a takes as nested []any. It is 0 if a cannot be expanded.
func (a Array) ExpandedSize() int64 {
	const (
		slot      = 16 // an interface value in the enclosing list
		sliceSize = 24
		number    = 8
	)
	lists, elements, _ := a.Expansion()
	size := lists*(slot+sliceSize) + elements*slot
	if a.tag != tagUint8 && a.tag != tagClamped { // an interface holds 0 to 255 without an allocation
		size += elements * number
	}
	return int64(size)
}

// CopyTo sets the slice that dst points to, and reports true, if a has one dimension and elements that
// need no check. It supports bytes and little-endian floats, which large arrays usually hold.
func (a Array) CopyTo(dst any) bool {
	if len(a.shape) != 1 {
		return false
	}
	switch dst := dst.(type) {
	case *[]byte:
		if a.tag == tagUint8 || a.tag == tagClamped {
			*dst = bulk.Clone(a.data)
			return true
		}
	case *[]float32:
		if a.tag == tagFloat32 {
			*dst = readFloat32s[float32](a.data)
			return true
		}
	case *[]float64:
		switch a.tag {
		case tagFloat32:
			*dst = readFloat32s[float64](a.data)
			return true
		case tagFloat64:
			*dst = readFloat64s(a.data)
			return true
		}
	}
	return false
}

func readFloat32s[T float32 | float64](data []byte) []T {
	s := make([]T, len(data)/4)
	for k := range s {
		s[k] = T(math.Float32frombits(binary.LittleEndian.Uint32(data[4*k : 4*k+4])))
	}
	return s
}

func readFloat64s(data []byte) []float64 {
	s := make([]float64, len(data)/8)
	for k := range s {
		s[k] = math.Float64frombits(binary.LittleEndian.Uint64(data[8*k : 8*k+8]))
	}
	return s
}
