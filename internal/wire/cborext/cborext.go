// Package cborext reads the CBOR tags whose content means something else without them: typed and
// multi-dimensional arrays (RFC 8746), decimal fractions and UUIDs. Clients in other languages write them.
// Each has a plain form, which any CBOR decoder reads correctly:
//
//	tags 64 to 86   a typed array       a list of numbers
//	tag 40          shape and elements  nested lists
//	tag 4           a decimal fraction  a number; text if a float64 would round it
//	tag 37          a UUID              its text
//
// Sets and dates need no conversion, because they are a list and a text. A tag whose content has the wrong
// major type is not one of these. Only tags that [Mark] has marked are converted. All functions
// accept malformed data.
package cborext

import (
	"errors"

	"github.com/mpreg/mpreg/internal/cborhead"
)

const (
	tagPosBignum  = 2
	tagNegBignum  = 3
	tagDecimal    = 4
	tagUUID       = 37
	tagShaped     = 40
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
)

// KindOf classifies the item at the start of data. start is the index of the tag that decides, which is
// the innermost one. An item whose tag is not marked is Other.
func KindOf(data []byte) (kind Kind, start int) {
	for i := 0; i < len(data) && cborhead.Major(data[i]) == cborhead.Tag; {
		_, tag, next := cborhead.Read(data, i)
		if next < 0 {
			break
		}
		if kind, marked := kindAt(data, i, tag, next); marked && kind != Other {
			return kind, i
		}
		i = next
	}
	return Other, 0
}

// kindOf classifies a tag by its number and the major type of its content.
func kindOf(tag uint64, content byte) Kind {
	switch {
	case content == cborhead.Bytes && tag >= tagFirstTyped && tag <= tagLastTyped, content == cborhead.Array && tag == tagShaped:
		return KindArray
	case content == cborhead.Array && tag == tagDecimal:
		return KindDecimal
	case content == cborhead.Bytes && tag == tagUUID:
		return KindUUID
	}
	return Other
}

var errMalformed = errors.New("malformed")

// Plain returns data with each marked item in its plain form. It returns data itself, without
// allocating, if there are none. data is a sequence of heads and contents, which may start or end within
// an array or map. Plain stops at the first malformed head, and leaves it to the decoder.
//
// The result is at most eight times as large as data.
func Plain(data []byte) ([]byte, error) {
	var out []byte
	copied := 0
	for start, tag, next := nextTag(data, 0); start >= 0; start, tag, next = nextTag(data, next) {
		kind, marked := kindAt(data, start, tag, next)
		if !marked {
			continue
		}
		var size int
		var err error
		if out, size, err = appendPlain(append(out, data[copied:start]...), kind, data[start:]); err != nil {
			return nil, err
		}
		next = start + size
		copied = next
	}
	if copied == 0 {
		return data, nil
	}
	return append(out, data[copied:]...), nil
}

// ExpandedSize is the sum of [Array.ExpandedSize] over the marked arrays in data.
func ExpandedSize(data []byte) (total int64) {
	for start, tag, next := nextTag(data, 0); start >= 0; start, tag, next = nextTag(data, next) {
		if kind, marked := kindAt(data, start, tag, next); kind != KindArray || !marked {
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

// appendPlain appends the plain form of the item at the start of data, and returns the item's size.
func appendPlain(dst []byte, kind Kind, data []byte) (out []byte, size int, err error) {
	switch kind {
	case KindArray:
		a, size, err := ReadArray(data)
		if err != nil {
			return nil, 0, err
		}
		out, err = a.AppendPlain(dst)
		return out, size, err
	case KindDecimal:
		text, size, err := ReadDecimal(data)
		return appendDecimal(dst, text), size, err
	default:
		text, size, err := ReadUUID(data)
		return appendText(dst, text), size, err
	}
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
