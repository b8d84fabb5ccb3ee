package resultstore

import (
	"testing"

	"pgregory.net/rapid"
)

// TestAllocator checks that allocations never overlap and that freeing all of them leaves no gap.
func TestAllocator(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := allocator{limit: 1000}
		taken := make([]bool, 1000)
		type part struct{ start, size int64 }
		var parts []part
		mark := func(p part, as bool) {
			for i := p.start; i < p.start+p.size; i++ {
				if taken[i] == as {
					t.Fatalf("byte %d of %v: taken is already %t", i, p, as)
				}
				taken[i] = as
			}
		}
		free := func(i int) {
			p := parts[i]
			parts[i] = parts[len(parts)-1]
			parts = parts[:len(parts)-1]
			mark(p, false)
			s.free(p.start, p.size)
		}
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			if len(parts) > 0 && rapid.Bool().Draw(t, "free") {
				free(rapid.IntRange(0, len(parts)-1).Draw(t, "which"))
				continue
			}
			size := rapid.Int64Range(0, 90).Draw(t, "size")
			start, ok := s.alloc(size)
			if !ok {
				if s.end+size <= s.limit {
					t.Fatalf("failed to allocate %d bytes at %d", size, s.end)
				}
				continue
			}
			parts = append(parts, part{start, size})
			mark(part{start, size}, true)
		}
		for len(parts) > 0 {
			free(0)
		}
		if s.end != 0 || len(s.starts)+len(s.ends) != 0 {
			t.Fatalf("the space ends at %d, with gaps %v", s.end, s.starts)
		}
	})
}
