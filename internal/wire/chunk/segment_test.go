package chunk_test

import (
	"testing"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

func TestSegmentFitsItsItem(t *testing.T) {
	for step := 0; step <= bulk.SegmentSize; step += 512 {
		for _, size := range []int{step, step + 1} {
			item := chunk.Item{Segment: chunk.NewSegment(size)}
			got := cap(item.Segment.Buffer())
			if pooled := size > chunk.MinPooled && size <= bulk.SegmentSize; !pooled && got != 0 || pooled && (got < size || got > size+size/4) {
				t.Errorf("%d bytes get a segment of %d", size, got)
			}
			item.Free()
		}
	}
}
