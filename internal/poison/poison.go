// Package poison detects use of memory after it has been released.
//
// In poison mode, a buffer is overwritten when it is released, and a pooled object is never reused.
// A stale reference then sees garbage or a zeroed object every time, and not only when another
// request happens to reuse the memory. The race detector also reports the overwrite.
//
// The mode is on in builds with the race detector or the tag mpregpoison. Otherwise it compiles to
// nothing.
package poison

import "sync"

// pattern is invalid as the first byte of UTF-8, JSON, CBOR and a frame, so decoders reject it.
const pattern = 0xfc

// Bytes marks b as released.
func Bytes(b []byte) {
	if !Enabled || len(b) == 0 {
		return
	}
	b[0] = pattern
	for n := 1; n < len(b); n *= 2 { // a loop over bytes is slow under the race detector
		copy(b[n:], b[:n])
	}
}

// Put returns an object to its pool. The caller must have zeroed it.
func Put(pool *sync.Pool, object any) {
	if !Enabled {
		pool.Put(object)
	}
}
