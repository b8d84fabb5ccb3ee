package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// largeResult is the size from which a single command's result counts against the node's memory limit.
// Smaller results are bounded by the limit on requests.
const largeResult = 64 << 10

// resultSizes estimates the result sizes of functions with large results. It is a direct-mapped cache,
// so one function may evict another. The zero value is empty. It is safe for concurrent use; a
// concurrent update may be lost, which is harmless.
type resultSizes struct {
	slots [512]struct {
		function atomic.Uint64 // the hash of its name
		bytes    atomic.Int64
	}
}

var functionSeed = maphash.MakeSeed()

// estimate returns the expected size of a function's next result, or 0 if it is small or unknown.
func (r *resultSizes) estimate(function string) int64 {
	hash := maphash.String(functionSeed, function)
	slot := &r.slots[hash%uint64(len(r.slots))]
	if n := slot.bytes.Load(); n >= largeResult && slot.function.Load() == hash {
		return n
	}
	return 0
}

// record adds a sample. The estimate rises at once and decays gradually.
func (r *resultSizes) record(function string, size int64) {
	hash := maphash.String(functionSeed, function)
	slot := &r.slots[hash%uint64(len(r.slots))]
	before := slot.bytes.Load()
	switch {
	case slot.function.Load() != hash:
		if size < largeResult {
			return
		}
		slot.function.Store(hash)
		slot.bytes.Store(size)
	case size >= before:
		slot.bytes.Store(size)
	default:
		slot.bytes.Store(before - (before-size+7)/8)
	}
}
