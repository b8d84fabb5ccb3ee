package codec

import (
	"sync"

	"github.com/mpreg/mpreg/internal/bulk"
)

// stringCache lets equal strings within one decoded value share their memory. The rows of a list
// repeat map keys and values such as a status, and allocating them dominates decoding. A nil
// cache is valid and shares nothing.
type stringCache [64]string

var stringCaches = sync.Pool{New: func() any { return new(stringCache) }}

// newStringCache returns a cache for decoding a t, or nil if it would not pay. The caller must
// release it.
func newStringCache(t *target) *stringCache {
	if !t.hasRows {
		return nil
	}
	return stringCaches.Get().(*stringCache) //nolint:forcetypeassert // the pool holds nothing else
}

func (c *stringCache) release() {
	if c != nil {
		clear(c[:]) // the pool must not keep a caller's data
		stringCaches.Put(c)
	}
}

// text returns a string equal to b.
func (c *stringCache) text(b []byte) string {
	const maxCached = 64
	n := len(b)
	if c == nil || n < 2 || n > maxCached { // the runtime allocates no shorter string
		return bulk.String(b)
	}
	// A collision costs only an allocation, so a few bytes make a good enough hash.
	slot := &c[uint(n*31+int(b[0])*17+int(b[n/2])*7+int(b[n-1]))%uint(len(c))]
	if *slot != string(b) {
		*slot = string(b)
	}
	return *slot
}
