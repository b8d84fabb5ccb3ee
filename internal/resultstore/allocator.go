package resultstore

import (
	"math/bits"
)

// allocator manages the free space of a file. Allocating and freeing take constant time.
type allocator struct {
	limit  int64                  // maximum file size
	end    int64                  // everything from here on is free
	starts map[int64]int64        // start to end of each gap before end; gaps are never adjacent
	ends   map[int64]int64        // end to start of each gap
	sizes  [64]map[int64]struct{} // gap starts by bit length of the gap's size
}

// alloc reserves size bytes and returns their offset. It searches only the size classes in which
// every gap is large enough.
func (a *allocator) alloc(size int64) (start int64, ok bool) {
	if size == 0 {
		return 0, true
	}
	for class := bits.Len64(uint64(size-1)) + 1; class < len(a.sizes); class++ {
		for start := range a.sizes[class] {
			end := a.starts[start]
			a.remove(start, end)
			if start+size < end {
				a.add(start+size, end)
			}
			return start, true
		}
	}
	if size > a.limit-a.end {
		return 0, false
	}
	start = a.end
	a.end += size
	return start, true
}

// free releases an allocation and merges it with adjacent gaps.
func (a *allocator) free(start, size int64) {
	if size == 0 {
		return
	}
	end := start + size
	if before, ok := a.ends[start]; ok {
		a.remove(before, start)
		start = before
	}
	if after, ok := a.starts[end]; ok {
		a.remove(end, after)
		end = after
	}
	if end == a.end {
		a.end = start
		return
	}
	a.add(start, end)
}

func (a *allocator) add(start, end int64) {
	if a.starts == nil {
		a.starts, a.ends = make(map[int64]int64), make(map[int64]int64)
	}
	class := bits.Len64(uint64(end - start))
	if a.sizes[class] == nil {
		a.sizes[class] = make(map[int64]struct{})
	}
	a.starts[start], a.ends[end] = end, start
	a.sizes[class][start] = struct{}{}
}

func (a *allocator) remove(start, end int64) {
	delete(a.starts, start)
	delete(a.ends, end)
	delete(a.sizes[bits.Len64(uint64(end-start))], start)
}
