package chunk

import (
	"math/bits"
	"sync"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/poison"
)

// MinPooled is the size up to which an item is cheaper to allocate than to pool.
const MinPooled = 4 << 10

// Limits count an item's size, so its segment must not hold much more. Each power of two therefore has four capacities.
var segmentPools [4 * 4]sync.Pool // from MinPooled to bulk.SegmentSize

// A Segment is pooled memory for one item.
type Segment struct {
	data []byte
	pool *sync.Pool
}

// NewSegment returns a segment for size bytes, or nil if they are too few or too many to pool.
func NewSegment(size int) *Segment {
	if size <= MinPooled || size > bulk.SegmentSize {
		return nil
	}
	shift := bits.Len(uint(size-1)) - 3
	quarters := (size-1)>>shift + 1 // 5 to 8
	pool := &segmentPools[4*(shift+2-bits.Len(MinPooled-1))+quarters-5]
	if s, ok := pool.Get().(*Segment); ok {
		return s
	}
	return &Segment{data: make([]byte, quarters<<shift), pool: pool}
}

// Buffer returns the memory of s as an empty slice, or nil if s is nil.
func (s *Segment) Buffer() []byte {
	if s == nil {
		return nil
	}
	return s.data[:0]
}

// free recycles s, which may be nil.
func (s *Segment) free() {
	if s != nil {
		poison.Bytes(s.data)
		s.pool.Put(s)
	}
}
