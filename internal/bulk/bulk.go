// Package bulk copies large values without holding up the process.
//
// The runtime can't interrupt a copy. A large allocation starts the garbage collector, which stops all
// goroutines and then waits for the one that copies: for 100 MiB of new memory, a tenth of a second. So
// large values are copied in pieces, and other goroutines get their turn between the pieces.
package bulk

import (
	"bytes"
	"runtime"
	"strings"
)

const (
	// large is the size above which a value is copied in pieces. Its memory is cleared first, which a copy
	// in one piece saves.
	large = 2 << 20

	piece = 128 << 10
)

// Append is append(dst, src...).
func Append[S string | []byte](dst []byte, src S) []byte {
	if len(src) <= large && (len(dst) <= large || len(src) <= cap(dst)-len(dst)) {
		return append(dst, src...)
	}
	dst = Grow(dst, len(src))
	inPieces(src, func(p S) { dst = append(dst, p...) })
	return dst
}

// Grow returns dst with room for n more bytes.
func Grow(dst []byte, n int) []byte {
	switch {
	case n <= cap(dst)-len(dst):
		return dst
	case len(dst)+n <= large:
		return append(dst, make([]byte, n)...)[:len(dst)]
	}
	// Unlike append, make can be interrupted. The spare room is for what follows the value, and keeps many
	// appends linear.
	return Append(make([]byte, 0, len(dst)+n+max(len(dst)/4, piece)), dst)
}

// Clone is [bytes.Clone].
func Clone(src []byte) []byte {
	if len(src) <= large {
		return bytes.Clone(src)
	}
	return Append(make([]byte, 0, len(src)), src)
}

// String is string(src).
func String(src []byte) string {
	if len(src) <= large {
		return string(src)
	}
	var text strings.Builder
	text.Grow(len(src))
	inPieces(src, func(p []byte) { text.Write(p) })
	return text.String()
}

func inPieces[S string | []byte](src S, take func(S)) {
	for ; len(src) > piece; src = src[piece:] {
		take(src[:piece])
		runtime.Gosched()
	}
	take(src)
}
