package jsontext

import (
	"bytes"
	"strings"
)

// Mark is white space that no encoder writes. Before a value, it tells a generated function what JSON cannot, such as that a
// null is not a nil pointer; see codec/exact.go. Every other reader ignores it.
const Mark = "\t\r"

// HasMarks reports whether well-formed JSON has a [Mark]. A string cannot contain one, because those characters need escapes.
func HasMarks(data []byte) bool { return bytes.Contains(data, []byte(Mark)) }

// Marks returns the number of marks that begin the white space before the value at i, and the index of the first.
func Marks(data []byte, i int) (count, start int) {
	for start = i; start > 0 && strings.IndexByte(" \t\r\n", data[start-1]) >= 0; {
		start--
	}
	for bytes.HasPrefix(data[start+count*len(Mark):i], []byte(Mark)) {
		count++
	}
	return count, start
}

// WithMarks extends the span of a value over the white space around it, if it has marks.
func WithMarks(data []byte, start, end int) (int, int) {
	if start == 0 || data[start-1] > ' ' {
		return start, end
	}
	if count, first := Marks(data, start); count > 0 {
		return first, SkipSpace(data, end)
	}
	return start, end
}
