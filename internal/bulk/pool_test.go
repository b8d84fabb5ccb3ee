package bulk_test

import (
	"bytes"
	"testing"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// A buffer fits its size, also if buffers of any other capacity have been recycled.
func TestGetFits(t *testing.T) {
	for size := 1 << 10; size <= 2*bulk.MaxPooled; size += size / 8 {
		for _, n := range []int{size - 1, size, size + 1} {
			bulk.Put(make([]byte, 0, n))
			buf := bulk.Get(n)
			if len(buf) != 0 || cap(buf) < n || cap(buf) > n+n/4 {
				t.Errorf("%d bytes get a buffer of length %d and capacity %d", n, len(buf), cap(buf))
			}
			bulk.Put(buf)
		}
	}
}

func TestReuseDoesNotAllocate(t *testing.T) {
	for _, n := range []int{0, 5000, 100_000, bulk.MaxPooled} {
		if got := allocs.PerRun(t, 100, func() { bulk.Put(bulk.Get(n)) }); got != 0 {
			t.Errorf("%d bytes: %v allocations", n, got)
		}
	}
}

func TestExtendKeepsTheContent(t *testing.T) {
	var buf, want []byte
	for i := range 2000 {
		part := bytes.Repeat([]byte{byte(i)}, i%300)
		buf = append(bulk.Extend(buf, len(part)), part...)
		want = append(want, part...)
	}
	if !bytes.Equal(buf, want) {
		t.Error("the content has changed")
	}
}
