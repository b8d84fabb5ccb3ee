package gofunc

import (
	"slices"

	"github.com/mpreg/mpreg/codec"
)

const (
	maxSlabBytes     = 2 << 10 // what an idle stream holds, and what a retained item can keep alive
	maxSlabItemBytes = maxSlabBytes / 8
)

// A slab lets consecutive small items of a stream share an allocation. Its memory is never reused, so the
// items may be kept.
type slab struct {
	free []byte // empty, with the remaining capacity
	size int    // of the latest allocation
	last int    // size of the previous item, as an estimate for the next
}

// encode is like [codec.Encode] for anything but Values.
func (s *slab) encode(c codec.Codec, x any) (codec.Value, error) {
	dst := s.reserve()
	data, err := c.Append(dst, x)
	if err != nil {
		return codec.Value{}, err
	}
	s.last = len(data)
	if len(data) <= cap(dst) {
		s.free = dst[len(data):len(data)]
	}
	return codec.Raw(c, slices.Clip(data)), nil
}

// reserve returns the memory for the next item, or nil to leave the allocation to the codec.
func (s *slab) reserve() []byte {
	if s.last == 0 || s.last > maxSlabItemBytes {
		return nil
	}
	if needed := s.last + s.last/4; cap(s.free) < needed {
		s.size = min(2*max(s.size, needed), maxSlabBytes)
		s.free = make([]byte, 0, s.size)
	}
	return s.free
}
