package codec

import "github.com/mpreg/mpreg/internal/cborhead"

// A skipper finds the ends of items in well-formed data. Sorting a map's keys skips its values, so it remembers the
// ends of long maps; otherwise each level of nesting would scan them again.
type skipper struct {
	ends    map[int]int // the end of each long map, by its start
	scanned int         // items so far, without those in remembered maps
}

// skip returns the index after the item at i. data must be the same in every call.
func (s *skipper) skip(data []byte, i int) int {
	const worthRemembering = 64 // items
	s.scanned++
	major, n, next := cborhead.Read(data, i)
	switch major {
	case cborhead.Bytes, cborhead.Text:
		return next + int(n)
	case cborhead.Tag:
		return s.skip(data, next)
	case cborhead.Array:
		return s.skipAll(data, next, n)
	case cborhead.Map:
		if end, ok := s.ends[i]; ok {
			return end
		}
		before := s.scanned
		next = s.skipAll(data, next, 2*n)
		if s.scanned-before >= worthRemembering {
			if s.ends == nil {
				s.ends = make(map[int]int)
			}
			s.ends[i] = next
			s.scanned = before
		}
	}
	return next
}

// skipAll returns the index after the n items at i.
func (s *skipper) skipAll(data []byte, i int, n uint64) int {
	for range n {
		i = s.skip(data, i)
	}
	return i
}
