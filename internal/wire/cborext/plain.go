package cborext

import (
	"bytes"
	"math"
	"strconv"

	"github.com/mpreg/mpreg/internal/bulk"
)

// Untyped is JSON text for a receiver without Go types. The CBOR codec appends its value, without the spelling,
// and rejects a number that a float would round.
type Untyped []byte

// Plain returns data with each marked item in its plain form. c is the CBOR codec. The result is at most eight times as
// large as data.
func Plain(data []byte, c Codec) ([]byte, error) {
	return rewrite(data, func(dst []byte, kind Kind, item []byte) ([]byte, int, error) {
		switch {
		case item[0] != markedHead:
			return dst, 0, nil
		case kind == KindJSON:
			return appendUntyped(dst, item, c)
		case kind == KindArray:
			a, size, err := ReadArray(item)
			if err == nil {
				dst, err = a.AppendPlain(dst)
			}
			return dst, size, err
		case kind == KindDecimal:
			text, size, err := ReadDecimal(item)
			return appendDecimal(dst, text), size, err
		}
		text, size, err := ReadUUID(item)
		return appendText(dst, text), size, err
	})
}

// ForSDK returns data with only those of this package's tags that the SDKs read. c is the CBOR codec.
//
// A JSON number becomes a float. An SDK reads it so from JSON too, and must not get another type for 1.50 than for 1.25.
// It stays a decimal only if a float would round it.
func ForSDK(data []byte, c Codec) ([]byte, error) {
	return rewrite(data, func(dst []byte, kind Kind, item []byte) ([]byte, int, error) {
		switch tag := tagOf(item); {
		case kind == KindJSON:
			return appendUntyped(dst, item, c)
		case tag == tagByColumns:
			a, size, err := ReadArray(item)
			if err == nil {
				dst = a.Append(dst)
			}
			return dst, size, err
		case tag == tagBigfloat, bytes.HasPrefix(item, []byte(jsonNumberHead)):
			text, size, _ := ReadDecimal(item)
			if f, err := strconv.ParseFloat(text, 64); err == nil && IsExact([]byte(text), f) && !underflows(text, f) {
				return appendFloat(dst, f), size, nil
			}
		}
		return dst, 0, nil
	})
}

// underflows reports whether text is a number that is not 0, but is too small for f to have all its digits.
func underflows(text string, f float64) bool {
	return math.Abs(f) < 0x1p-1022 && !bytes.Equal(significant([]byte(text)), significant(strconv.AppendFloat(nil, f, 'e', -1, 64)))
}

func appendUntyped(dst, item []byte, c Codec) (out []byte, size int, err error) {
	text, size, err := ReadJSONText(item, maxDepth)
	if err == nil {
		dst, err = c.Append(dst, Untyped(text))
	}
	return dst, size, err
}

// rewrite calls replace for each item with one of this package's tags. replace appends another form of the item and returns
// the item's size, or returns the size 0 to keep it. If it keeps all, rewrite returns data itself.
//
// data is a sequence of heads and contents, which may start or end within an array or map. rewrite stops at the first
// malformed head, and leaves it to the decoder.
func rewrite(data []byte, replace func(dst []byte, kind Kind, item []byte) (out []byte, size int, err error)) ([]byte, error) {
	var out, replacement []byte
	copied := 0
	for start, tag, next := nextTag(data, 0); start >= 0; start, tag, next = nextTag(data, next) {
		var size int
		var err error
		if replacement, size, err = replace(replacement[:0], kindAt(data, start, tag, next), data[start:]); err != nil {
			return nil, err
		}
		if size > 0 {
			out = bulk.Append(bulk.Append(out, data[copied:start]), replacement)
			next = start + size
			copied = next
		}
	}
	if copied == 0 {
		return data, nil
	}
	return bulk.Append(out, data[copied:]), nil
}
