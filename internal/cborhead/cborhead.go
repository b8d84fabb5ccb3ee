// Package cborhead reads and writes the head of a CBOR item (RFC 8949, section 3): its major type and its argument,
// which is a length, a number, a tag or the bits of a float.
package cborhead

import (
	"encoding/binary"
	"math"
)

// Major types, in the upper three bits of an item's first byte.
const (
	Uint byte = iota << 5
	NegInt
	Bytes
	Text
	Array
	Map
	Tag
	Simple
)

// First bytes of simple values and floats.
const (
	False     = Simple | 20
	True      = Simple | 21
	Null      = Simple | 22
	Undefined = Simple | 23
	Float16   = Simple | 25
	Float32   = Simple | 26
	Float64   = Simple | 27
	Break     = Simple | indefinite // ends an item of indefinite length
)

const (
	infoBits   = 0x1f // the lower bits of a first byte
	indefinite = 31
)

// MaxSize is the size of the largest head.
const MaxSize = 9

// Malformed is the index that [Read] returns for a head that it cannot read.
const Malformed = -1

// Major returns the major type of the item with a first byte.
func Major(first byte) byte { return first &^ infoBits }

// Is reports whether data starts with an item of a major type.
func Is(data []byte, major byte) bool { return len(data) > 0 && Major(data[0]) == major }

// IsIndefinite reports whether first starts a string, array or map of indefinite length.
func IsIndefinite(first byte) bool {
	return first&infoBits == indefinite && Bytes <= Major(first) && Major(first) <= Map
}

// IsUnassigned reports whether first starts a simple value to which RFC 8949 gives no meaning.
func IsUnassigned(first byte) bool { return Simple <= first && first < False || first == Simple|24 }

// Short splits a first byte. If ok, it is the whole head. Unlike Read, it is inlined.
func Short(first byte) (major byte, n uint64, ok bool) {
	return Major(first), uint64(first & infoBits), first&infoBits < 24
}

// Read reads the head of the item at i, and returns the index after it. That is [Malformed] if i is out of range, and
// for an indefinite length or a simple value without a meaning, which package codec does not accept.
func Read(data []byte, i int) (major byte, n uint64, next int) {
	if uint(i) >= uint(len(data)) {
		return 0, 0, Malformed
	}
	first := data[i]
	if IsUnassigned(first) {
		return 0, 0, Malformed
	}
	major, n, short := Short(first)
	i++
	switch rest := data[i:]; {
	case short:
		return major, n, i
	case n == 24 && len(rest) >= 1:
		return major, uint64(rest[0]), i + 1
	case n == 25 && len(rest) >= 2:
		return major, uint64(binary.BigEndian.Uint16(rest)), i + 2
	case n == 26 && len(rest) >= 4:
		return major, uint64(binary.BigEndian.Uint32(rest)), i + 4
	case n == 27 && len(rest) >= 8:
		return major, binary.BigEndian.Uint64(rest), i + 8
	}
	return 0, 0, Malformed
}

// Append appends the shortest head of an item.
func Append(dst []byte, major byte, n uint64) []byte {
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

// Size returns the number of bytes that Append appends for a length.
func Size(length int) int {
	switch n := uint64(length); {
	case n < 24:
		return 1
	case n <= math.MaxUint8:
		return 2
	case n <= math.MaxUint16:
		return 3
	case n <= math.MaxUint32:
		return 5
	}
	return MaxSize
}

// AppendInt appends an integer in its shortest form.
func AppendInt(dst []byte, n int64) []byte {
	if n < 0 {
		return Append(dst, NegInt, uint64(-1-n))
	}
	return Append(dst, Uint, uint64(n))
}
