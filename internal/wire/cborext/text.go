package cborext

import (
	"encoding/binary"
	"unicode/utf8"
)

// ValidText is [utf8.Valid], but faster for short ASCII text, which most strings are.
func ValidText(b []byte) bool {
	const highBits = 0x8080808080808080
	var seen uint64
	switch n := len(b); {
	case n > 64:
		return utf8.Valid(b)
	case n >= 8:
		for i := 0; i < n-8; i += 8 {
			seen |= binary.LittleEndian.Uint64(b[i:])
		}
		seen |= binary.LittleEndian.Uint64(b[n-8:])
	case n >= 4:
		seen = uint64(binary.LittleEndian.Uint32(b) | binary.LittleEndian.Uint32(b[n-4:]))
	case n > 0:
		seen = uint64(b[0] | b[n/2] | b[n-1])
	}
	return seen&highBits == 0 || utf8.Valid(b)
}
