// Package jsontext scans JSON text and quotes and unquotes JSON strings. Packages codec
// and wire use it to decode values and messages in a single pass.
//
// The Skip functions scan data from index i. They return the index after the scanned text,
// or -1 if it is malformed. Together they accept the same input as json.Valid, up to the
// given nesting depth.
package jsontext

import (
	"encoding/binary"
	"math/bits"
	"unicode/utf8"
)

// SkipSpace skips optional whitespace.
func SkipSpace(data []byte, i int) int {
	for i < len(data) && data[i] <= ' ' && (data[i] == ' ' || data[i] == '\n' || data[i] == '\r' || data[i] == '\t') {
		i++
	}
	return i
}

// SkipWord skips a literal such as null.
func SkipWord(data []byte, i int, word string) int {
	if len(data)-i < len(word) || string(data[i:i+len(word)]) != word {
		return -1
	}
	return i + len(word)
}

// SkipString skips the string whose opening quote is at i.
func SkipString(data []byte, i int) int {
	end, _ := ScanString(data, i)
	return end
}

// ScanString is like SkipString but also reports whether the string is simple: ASCII only,
// without escapes.
func ScanString(data []byte, i int) (end int, simple bool) {
	i, ascii := skipUnescaped(data, i+1)
	for simple = true; i < len(data); {
		switch c := data[i]; {
		case c == '"':
			return i + 1, simple && ascii
		case c < ' ':
			return -1, false
		case c == '\\':
			if i = skipEscape(data, i); i < 0 {
				return -1, false
			}
			i, _ = skipUnescaped(data, i)
			simple = false
		default:
			simple = simple && c < utf8.RuneSelf
			i++
		}
	}
	return -1, false
}

// skipUnescaped advances eight bytes at a time to the first quote, backslash or control
// character. It does most of the work for long strings, and may leave up to seven bytes at
// the end of data unscanned.
func skipUnescaped(data []byte, i int) (end int, ascii bool) {
	const (
		ones  = 0x0101010101010101
		highs = 0x8080808080808080
	)
	seen := uint64(0)
	for ; i+8 <= len(data); i += 8 {
		w := binary.LittleEndian.Uint64(data[i:])
		// x-ones borrows into the high bit of each zero byte of x, and &^x discards bytes
		// whose high bit was already set. Subtracting ' ' instead of 1 finds bytes below '
		// '. A borrow only affects later bytes, so the first match is exact.
		quote, slash := w^(ones*'"'), w^(ones*'\\')
		if found := ((quote-ones)&^quote | (slash-ones)&^slash | (w-ones*' ')&^w) & highs; found != 0 {
			bit := bits.TrailingZeros64(found)
			seen |= w & (1<<bit - 1)
			i += bit / 8
			break
		}
		seen |= w
	}
	return i, seen&highs == 0
}

// skipEscape skips the escape whose backslash is at i.
func skipEscape(data []byte, i int) int {
	if i+1 >= len(data) {
		return -1
	}
	switch data[i+1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return i + 2
	case 'u':
		end := i + len(`\uXXXX`)
		if end > len(data) {
			return -1
		}
		for _, c := range data[i+2 : end] {
			if !IsDigit(c) && (c < 'a' || c > 'f') && (c < 'A' || c > 'F') {
				return -1
			}
		}
		return end
	}
	return -1
}

// IsDigit reports whether c is a decimal digit.
func IsDigit(c byte) bool { return '0' <= c && c <= '9' }

// skipDigits skips one or more digits.
func skipDigits(data []byte, i int) int {
	start := i
	for i < len(data) && IsDigit(data[i]) {
		i++
	}
	if i == start {
		return -1
	}
	return i
}

// SkipNumber skips a number.
func SkipNumber(data []byte, i int) int {
	if i < len(data) && data[i] == '-' {
		i++
	}
	if i < len(data) && data[i] == '0' {
		i++
	} else if i = skipDigits(data, i); i < 0 {
		return -1
	}
	if i < len(data) && data[i] == '.' {
		if i = skipDigits(data, i+1); i < 0 {
			return -1
		}
	}
	if i < len(data) && (data[i] == 'e' || data[i] == 'E') {
		i++
		if i < len(data) && (data[i] == '+' || data[i] == '-') {
			i++
		}
		return skipDigits(data, i)
	}
	return i
}

// SkipValue skips any value nested at most maxDepth levels deep.
func SkipValue(data []byte, i, maxDepth int) int {
	if i >= len(data) {
		return -1
	}
	switch data[i] {
	case '"':
		return SkipString(data, i)
	case '{', '[':
		return skipContainer(data, i, maxDepth)
	case 't':
		return SkipWord(data, i, "true")
	case 'f':
		return SkipWord(data, i, "false")
	case 'n':
		return SkipWord(data, i, "null")
	}
	return SkipNumber(data, i)
}

// skipContainer skips an object or array. It is twice as fast as WalkObject and WalkArray,
// which invoke a callback per element.
func skipContainer(data []byte, i, maxDepth int) int {
	if maxDepth == 0 {
		return -1
	}
	isObject := data[i] == '{'
	bracket := data[i] + 2 // '}' or ']'
	i = SkipSpace(data, i+1)
	if i < len(data) && data[i] == bracket {
		return i + 1
	}
	for i < len(data) {
		if isObject {
			if data[i] != '"' {
				return -1
			}
			if i = SkipString(data, i); i < 0 {
				return -1
			}
			if i = SkipSpace(data, i); i >= len(data) || data[i] != ':' {
				return -1
			}
			i = SkipSpace(data, i+1)
		}
		if i = SkipValue(data, i, maxDepth-1); i < 0 {
			return -1
		}
		i = SkipSpace(data, i)
		if i < len(data) && data[i] == bracket {
			return i + 1
		}
		if i >= len(data) || data[i] != ',' {
			return -1
		}
		i = SkipSpace(data, i+1)
	}
	return -1
}

// WalkObject calls member for each member of the object at i, passing the quoted key and
// the index of the value. member returns the index after the value, or -1 to abort.
func WalkObject(data []byte, i, maxDepth int, member func(key []byte, i int) int) int {
	if maxDepth == 0 {
		return -1
	}
	i = SkipSpace(data, i+1)
	if i < len(data) && data[i] == '}' {
		return i + 1
	}
	for i < len(data) && data[i] == '"' {
		end := SkipString(data, i)
		if end < 0 {
			return -1
		}
		key := data[i:end]
		i = SkipSpace(data, end)
		if i >= len(data) || data[i] != ':' {
			return -1
		}
		if i = member(key, SkipSpace(data, i+1)); i < 0 {
			return -1
		}
		i = SkipSpace(data, i)
		if i < len(data) && data[i] == '}' {
			return i + 1
		}
		if i >= len(data) || data[i] != ',' {
			return -1
		}
		i = SkipSpace(data, i+1)
	}
	return -1
}

// WalkArray calls element for each element of the array at i, passing its zero-based
// position in the array and its index in data. element returns the index after the
// element, or -1 to abort.
func WalkArray(data []byte, i, maxDepth int, element func(n, i int) int) int {
	if maxDepth == 0 {
		return -1
	}
	i = SkipSpace(data, i+1)
	if i < len(data) && data[i] == ']' {
		return i + 1
	}
	for n := 0; ; n++ {
		if i = element(n, i); i < 0 {
			return -1
		}
		i = SkipSpace(data, i)
		if i < len(data) && data[i] == ']' {
			return i + 1
		}
		if i >= len(data) || data[i] != ',' {
			return -1
		}
		i = SkipSpace(data, i+1)
	}
}
