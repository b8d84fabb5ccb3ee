package admission

import (
	"hash/maphash"
	"sync/atomic"
)

// resultSizes remembers which functions have been called, and the size of their latest result if it was
// large. Its memory is fixed, so functions may be confused: one may evict another's size, or pass for
// called. The zero value is empty. It is safe for concurrent use; a concurrent update may be lost.
type resultSizes struct {
	called [1024]atomic.Uint64 // a bit set, by the hash of the name
	large  [512]struct {
		function atomic.Uint64 // the hash of its name
		bytes    atomic.Int64
	}
}

var functionSeed = maphash.MakeSeed()

// get returns the size of a function's latest result, or 0 if that was small or there was none.
func (r *resultSizes) get(function string) (size int64, called bool) {
	hash := maphash.String(functionSeed, function)
	if slot := &r.large[hash%uint64(len(r.large))]; slot.function.Load() == hash {
		return slot.bytes.Load(), true
	}
	word, bit := r.calledBit(hash)
	return 0, word.Load()&bit != 0
}

// set records the size of a function's latest result, or 0 if it was small.
func (r *resultSizes) set(function string, size int64) {
	hash := maphash.String(functionSeed, function)
	r.setCalled(hash)
	switch slot := &r.large[hash%uint64(len(r.large))]; {
	case size > 0:
		slot.function.Store(hash)
		slot.bytes.Store(size)
	case slot.function.Load() == hash:
		slot.function.Store(0)
	}
}

// markCalled records that a function was called, with or without a result.
func (r *resultSizes) markCalled(function string) {
	r.setCalled(maphash.String(functionSeed, function))
}

func (r *resultSizes) setCalled(hash uint64) {
	if word, bit := r.calledBit(hash); word.Load()&bit == 0 {
		word.Or(bit)
	}
}

func (r *resultSizes) calledBit(hash uint64) (word *atomic.Uint64, bit uint64) {
	return &r.called[hash>>6%uint64(len(r.called))], 1 << (hash % 64)
}
