package codec

import (
	"fmt"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// The tags that this package reads itself. [cborext.CheckTags] knows all that are supported.
const (
	tagTimeText  = 0
	tagTimeUnix  = 1
	tagPosBignum = 2
	tagNegBignum = 3
	tagDecimal   = 4
	tagDate      = 1004
)

func isCBORNull(first byte) bool { return first == cborhead.Null || first == cborhead.Undefined }

// Error codes that skipCBOR returns in place of an index.
const (
	cborMalformed = cborhead.Malformed
	cborDeep      = -2
	cborBadText   = -3
	cborTags      = -4
	cborLongInt   = -5
)

// skipCBOR returns the index after the item at i, or a negative error code. The item may
// nest at most depthLeft levels.
func skipCBOR(data []byte, i, depthLeft int) int {
	major, n, i := cborhead.Read(data, i)
	if i < 0 {
		return i
	}
	switch major {
	case cborhead.Bytes, cborhead.Text:
		if n > uint64(len(data)-i) {
			return cborMalformed
		}
		end := i + int(n)
		if major == cborhead.Text && !cborext.ValidText(data[i:end]) {
			return cborBadText
		}
		return end
	case cborhead.Array, cborhead.Map:
		return walkCBOR(data, i, depthLeft, major, n, func(_, i int) int { return skipCBOR(data, i, depthLeft-1) })
	case cborhead.Tag:
		return walkTagged(data, n, i, depthLeft, func(i, depthLeft int) int { return skipCBOR(data, i, depthLeft) })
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
func walkTagged(data []byte, tag uint64, i, depthLeft int, content func(i, depthLeft int) int) int {
	for tags := 1; i >= 0 && i < len(data) && cborhead.Major(data[i]) == cborhead.Tag; tags++ {
		if tags == maxTags {
			return cborTags
		}
		depthLeft--
		if depthLeft < 0 {
			return cborDeep
		}
		_, tag, i = cborhead.Read(data, i)
	}
	if i < 0 {
		return i
	}
	end := content(i, depthLeft)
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
func walkCBOR(data []byte, i, depthLeft int, major byte, n uint64, item func(n, i int) int) int {
	if depthLeft == 0 {
		return cborDeep
	}
	switch {
	case major == cborhead.Array && n <= maxCBORElements:
	case major == cborhead.Map && n <= maxCBORPairs:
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

// checkCBOR returns an error unless data is exactly one item that nests at most depthLeft
// levels.
func checkCBOR(data []byte, depthLeft int) error {
	switch end := skipCBOR(data, 0, depthLeft); end {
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
