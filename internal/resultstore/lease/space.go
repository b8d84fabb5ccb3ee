package lease

import "math/bits"

// space says which parts of a file are free. To take or to give back a part needs the same
// time among thousands of values as among two.
type space struct {
	most   int64                  // the file may be as long as this
	end    int64                  // nothing behind it is taken
	starts map[int64]int64        // the free parts before end, none of which touches another: their ends by their starts
	ends   map[int64]int64        // and their starts by their ends
	sizes  [64]map[int64]struct{} // and their starts by the number of bits in their sizes
}

// take finds room for size bytes, and returns where it is. It looks only at free parts that are
// large enough whatever their exact size.
func (s *space) take(size int64) (start int64, ok bool) {
	if size == 0 {
		return 0, true
	}
	for class := bits.Len64(uint64(size-1)) + 1; class < len(s.sizes); class++ {
		for start := range s.sizes[class] {
			end := s.starts[start]
			s.remove(start, end)
			if start+size < end {
				s.add(start+size, end)
			}
			return start, true
		}
	}
	if size > s.most-s.end {
		return 0, false
	}
	start = s.end
	s.end += size
	return start, true
}

// give frees what take has returned, and joins it with the free parts beside it.
func (s *space) give(start, size int64) {
	if size == 0 {
		return
	}
	end := start + size
	if before, ok := s.ends[start]; ok {
		s.remove(before, start)
		start = before
	}
	if behind, ok := s.starts[end]; ok {
		s.remove(end, behind)
		end = behind
	}
	if end == s.end {
		s.end = start
		return
	}
	s.add(start, end)
}

func (s *space) add(start, end int64) {
	if s.starts == nil {
		s.starts, s.ends = make(map[int64]int64), make(map[int64]int64)
	}
	class := bits.Len64(uint64(end - start))
	if s.sizes[class] == nil {
		s.sizes[class] = make(map[int64]struct{})
	}
	s.starts[start], s.ends[end] = end, start
	s.sizes[class][start] = struct{}{}
}

func (s *space) remove(start, end int64) {
	delete(s.starts, start)
	delete(s.ends, end)
	delete(s.sizes[bits.Len64(uint64(end-start))], start)
}
