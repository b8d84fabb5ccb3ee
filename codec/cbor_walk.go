package codec

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// Major types (RFC 8949, section 3.1), in the upper three bits of an item's
// first byte.
const (
	cborUint byte = iota << 5
	cborNegInt
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// First bytes of simple values and floats.
const (
	cborFalse     = cborSimple | 20
	cborTrue      = cborSimple | 21
	cborNull      = cborSimple | 22
	cborUndefined = cborSimple | 23
	cborFloat16   = cborSimple | 25
	cborFloat32   = cborSimple | 26
	cborFloat64   = cborSimple | 27
)

// Supported tags, in addition to those of package cborext. Other tags are dropped and their content is decoded.
const (
	tagTimeText  = 0
	tagTimeUnix  = 1
	tagPosBignum = 2
	tagNegBignum = 3
	tagDate      = 1004
)

func isCBORNull(first byte) bool { return first == cborNull || first == cborUndefined }

// maxHead is the size of the largest head.
const maxHead = 9

// headSize returns the number of bytes that appendHead appends for n. Reserving head and
// content together saves an allocation if dst is nil.
func headSize(n int) int {
	switch n := uint64(n); {
	case n < 24:
		return 1
	case n <= math.MaxUint8:
		return 2
	case n <= math.MaxUint16:
		return 3
	case n <= math.MaxUint32:
		return 5
	}
	return maxHead
}

// appendHead appends the head of an item, as short as possible.
func appendHead(dst []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(dst, major|byte(n))
	case n <= math.MaxUint8:
		return append(dst, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, major|27), n)
}

// readHead reads the head of the item at i: its major type, the lower bits of its
// first byte, and its argument n. The argument is a length, a number or the bits of a
// float. next is the index after the head. Indefinite lengths and simple values
// without a meaning are malformed, as they are for the library.
func readHead(data []byte, i int) (major, low byte, n uint64, next int) {
	if i >= len(data) {
		return 0, 0, 0, cborMalformed
	}
	major, low = data[i]&0xe0, data[i]&0x1f
	i++
	if low < 24 {
		if major == cborSimple && major|low < cborFalse {
			return 0, 0, 0, cborMalformed
		}
		return major, low, uint64(low), i
	}
	if major == cborSimple && low == 24 {
		return 0, 0, 0, cborMalformed
	}
	switch rest := data[i:]; {
	case low == 24 && len(rest) >= 1:
		return major, low, uint64(rest[0]), i + 1
	case low == 25 && len(rest) >= 2:
		return major, low, uint64(binary.BigEndian.Uint16(rest)), i + 2
	case low == 26 && len(rest) >= 4:
		return major, low, uint64(binary.BigEndian.Uint32(rest)), i + 4
	case low == 27 && len(rest) >= 8:
		return major, low, binary.BigEndian.Uint64(rest), i + 8
	}
	return 0, 0, 0, cborMalformed
}

// Error codes that skipCBOR returns in place of an index.
const (
	cborMalformed = -1
	cborDeep      = -2
	cborBadText   = -3
	cborTags      = -4
	cborLongInt   = -5
)

// skipCBOR returns the index after the item at i, or a negative error code. The item may
// nest at most left levels.
func skipCBOR(data []byte, i, left int) int {
	major, _, n, i := readHead(data, i)
	if i < 0 {
		return i
	}
	switch major {
	case cborBytes, cborText:
		if n > uint64(len(data)-i) {
			return cborMalformed
		}
		end := i + int(n)
		if major == cborText && !cborext.ValidText(data[i:end]) {
			return cborBadText
		}
		return end
	case cborArray, cborMap:
		return walkCBOR(data, i, left, major, n, func(_, i int) int { return skipCBOR(data, i, left-1) })
	case cborTag:
		return walkTagged(data, n, i, left, func(i, left int) int { return skipCBOR(data, i, left) })
	}
	return i
}

// maxBignum is the size of the byte string, with its head, of an integer of MaxIntBits.
const maxBignum = MaxIntBits/8 + 3

// maxTags limits the tags on one item, because the library rescans the content for each tag
// it drops. Real data has one or two.
const maxTags = 16

// walkTagged skips an item's tags, the first of which ends at i. Each further tag counts as
// a nesting level. It then calls content with the item's index and the remaining depth;
// content returns the index after the item, or a negative error code.
func walkTagged(data []byte, tag uint64, i, left int, content func(i, left int) int) int {
	for tags := 1; i >= 0 && i < len(data) && data[i]&0xe0 == cborTag; tags++ {
		if tags == maxTags {
			return cborTags
		}
		if left--; left < 0 {
			return cborDeep
		}
		_, _, tag, i = readHead(data, i)
	}
	if i < 0 {
		return i
	}
	end := content(i, left)
	if (tag == tagPosBignum || tag == tagNegBignum) && end-i > maxBignum {
		return cborLongInt
	}
	return end
}

// walkCBOR calls item for each item of an array of n elements or a map of n pairs.
// The first item is at i. The arguments of item are the number of the item, counted
// from 0, and its index. In a map, keys have even numbers and values have odd
// numbers. item returns the index after the item, or a negative number to end the
// walk.
func walkCBOR(data []byte, i, left int, major byte, n uint64, item func(n, i int) int) int {
	if left == 0 {
		return cborDeep
	}
	switch {
	case major == cborArray && n <= maxCBORElements:
	case major == cborMap && n <= maxCBORPairs:
		n *= 2
	default:
		return cborMalformed
	}
	if n > uint64(len(data)-i) {
		return cborMalformed // each item takes at least a byte
	}
	for k := range int(n) {
		if i = item(k, i); i < 0 {
			return i
		}
	}
	return i
}

// checkCBOR returns an error unless data is exactly one item that nests at most left
// levels.
func checkCBOR(data []byte, left int) error {
	switch end := skipCBOR(data, 0, left); end {
	case len(data):
		return nil
	case cborDeep:
		return ErrDepth
	case cborBadText:
		return errUTF8
	case cborTags:
		return fmt.Errorf("more than %d tags on one item", maxTags)
	case cborLongInt:
		return errLongInt
	}
	if err := cborReader.Wellformed(data); err != nil {
		return err
	}
	return errMalformedCBOR
}
