// Package cborext reads the CBOR tags whose content means something else without them. Each has a plain form, which any
// CBOR decoder reads correctly:
//
//	tags 64 to 86     a typed array       a list of numbers
//	tags 40 and 1040  shape and elements  nested lists
//	tag 4             a decimal fraction  a number; text if a float64 would round it
//	tag 5             a bigfloat          a number
//	tag 37            a UUID              its text
//	tag 76            JSON text           its value
//
// Sets and dates need no conversion, because they are a list and a text. A tag whose content has the wrong
// major type is not one of these. All functions accept malformed data.
package cborext

import (
	"errors"
	"fmt"

	"github.com/mpreg/mpreg/internal/cborhead"
)

const (
	tagPosBignum  = 2
	tagNegBignum  = 3
	tagDecimal    = 4
	tagBigfloat   = 5
	tagUUID       = 37
	tagShaped     = 40
	tagByColumns  = 1040
	tagJSONText   = 76
	tagFirstTyped = 64
	tagLastTyped  = 87
)

// A Kind classifies an item.
type Kind uint8

// Kinds of items.
const (
	Other Kind = iota // needs no conversion
	KindArray
	KindDecimal
	KindUUID
	KindJSON // see [AppendJSONText]
)

// KindOf classifies the item at the start of data. start is the index of the tag that decides, which is
// the innermost one.
func KindOf(data []byte) (kind Kind, start int) {
	for i := 0; i < len(data) && cborhead.Major(data[i]) == cborhead.Tag; {
		_, tag, next := cborhead.Read(data, i)
		if next < 0 {
			break
		}
		if kind := kindAt(data, i, tag, next); kind != Other {
			return kind, i
		}
		i = next
	}
	return Other, 0
}

// kindOf classifies a tag by its number and the major type of its content.
func kindOf(tag uint64, content byte) Kind {
	switch {
	case content == cborhead.Bytes && tag == tagJSONText:
		return KindJSON
	case content == cborhead.Bytes && tag >= tagFirstTyped && tag <= tagLastTyped,
		content == cborhead.Array && (tag == tagShaped || tag == tagByColumns):
		return KindArray
	case content == cborhead.Array && (tag == tagDecimal || tag == tagBigfloat):
		return KindDecimal
	case content == cborhead.Bytes && tag == tagUUID:
		return KindUUID
	}
	return Other
}

// CheckTags returns an error if the item at the start of data has a tag that we cannot read. Its content alone would be
// another value: that of the rational number 1/3 is the list [1, 3].
func CheckTags(data []byte) error {
	for {
		major, tag, next := cborhead.Read(data, 0)
		if next < 0 || next == len(data) || major != cborhead.Tag || MessageKindOf(data) != NoMessage {
			return nil
		}
		if data = data[next:]; !isReadable(tag, cborhead.Major(data[0])) {
			return fmt.Errorf("CBOR tag %d is not supported on this item; send the value without it, or in JSON", tag)
		}
	}
}

// isReadable reports whether we know what a tag means on content of the given major type.
func isReadable(tag uint64, content byte) bool {
	switch tag {
	case 21, 22, 23, 55799: // hints for a conversion to text, and the magic number of CBOR files
		return true
	case 0, 32, 33, 34, 36, 1004: // a time, a URI, two kinds of base64, a MIME message and a date
		return content == cborhead.Text
	case 1: // a time in seconds
		return content <= cborhead.NegInt || content == cborhead.Simple
	case tagPosBignum, tagNegBignum:
		return content == cborhead.Bytes
	case 258: // a set
		return content == cborhead.Array
	case 259: // a JavaScript Map
		return content == cborhead.Map
	}
	return kindOf(tag, content) != Other
}

var errMalformed = errors.New("malformed")

// ExpandedSize is the sum of [Array.ExpandedSize] over the arrays in data.
func ExpandedSize(data []byte) (total int64) {
	for start, tag, next := nextTag(data, 0); start >= 0; start, tag, next = nextTag(data, next) {
		if kindAt(data, start, tag, next) != KindArray {
			continue
		}
		a, size, err := ReadArray(data[start:])
		if err != nil {
			break
		}
		total += a.ExpandedSize()
		next = start + size
	}
	return total
}

// byteString returns the content of the byte string at i. next is the index after it, or -1.
func byteString(data []byte, i int) (content []byte, next int) {
	major, n, start := cborhead.Read(data, i)
	if start < 0 || major != cborhead.Bytes || n > uint64(len(data)-start) {
		return nil, -1
	}
	next = start + int(n)
	return data[start:next:next], next
}

func appendText(dst []byte, text string) []byte {
	return append(cborhead.Append(dst, cborhead.Text, uint64(len(text))), text...)
}
