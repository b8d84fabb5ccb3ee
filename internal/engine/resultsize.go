package engine

import (
	"hash/maphash"
	"sync/atomic"
)

// NotableResult is the size from which the result of a single command counts among the bytes that the
// node holds. Smaller ones are bounded by the number of requests.
const NotableResult = 64 << 10

// ResultSizes remembers how large the results of functions are, as far as they are notable. It has
// room for some hundred functions, and forgets one for another. The zero resultSizes knows none. It is
// safe for concurrent use. If several calls end at once, one of them may be lost without harm.
type ResultSizes struct {
	slots [512]struct {
		function atomic.Uint64 // the hash of its name
		bytes    atomic.Int64
	}
}

var functionSeed = maphash.MakeSeed()

// Of returns the size to expect of a function's next result, or 0 if it is not notable or not known.
func (r *ResultSizes) Of(function string) int64 {
	hash := maphash.String(functionSeed, function)
	slot := &r.slots[hash%uint64(len(r.slots))]
	if n := slot.bytes.Load(); n >= NotableResult && slot.function.Load() == hash {
		return n
	}
	return 0
}

// Note adds a result. Sizes that grow are expected at once, and smaller ones little by little.
func (r *ResultSizes) Note(function string, size int64) {
	hash := maphash.String(functionSeed, function)
	slot := &r.slots[hash%uint64(len(r.slots))]
	before := slot.bytes.Load()
	switch {
	case slot.function.Load() != hash:
		if size < NotableResult {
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
