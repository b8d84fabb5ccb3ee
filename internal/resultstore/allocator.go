package resultstore

import "math/bits"

// allocator says which parts of a file are free. To take or to give back a part needs the same
// time among thousands of values as among two.
type allocator struct {
	limit  int64                  // the file may be as long as this
	end    int64                  // nothing behind it is taken
	starts map[int64]int64        // the free parts before end, none of which touches another: their ends by their starts
	ends   map[int64]int64        // and their starts by their ends
	sizes  [64]map[int64]struct{} // and their starts by the number of bits in their sizes
}

// alloc finds room for size bytes, and returns where it is. It looks only at free parts that are
// large enough whatever their exact size.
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

// free frees what take has returned, and joins it with the free parts beside it.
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
