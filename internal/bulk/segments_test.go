package bulk_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/mpreg/mpreg/internal/bulk"
)

func TestBuffer(t *testing.T) {
	for _, size := range []int{0, 1, bulk.SegmentSize, 5*bulk.SegmentSize + 1} {
		want := bytes.Repeat([]byte("0123456"), size)[:size]
		var b bulk.Buffer
		accepted := 0
		err := b.Fill(iotest.HalfReader(bytes.NewReader(want)), func(n int64) error { accepted += int(n); return nil })
		got := b.Join([]byte(">"))
		if err != nil || accepted != size || b.Len() != size {
			t.Errorf("%d bytes: accepted %d, Len() = %d, %v", size, accepted, b.Len(), err)
		}
		if b.Release(); string(got) != ">"+string(want) || b.Len() != 0 {
			t.Errorf("%d bytes: joined %d, and %d are left", size, len(got), b.Len())
		}
	}
}

func TestBufferStops(t *testing.T) {
	var b bulk.Buffer
	defer b.Release()
	if err := b.Fill(strings.NewReader("abc"), func(int64) error { return io.ErrShortBuffer }); !errors.Is(err, io.ErrShortBuffer) {
		t.Errorf("rejected input: %v", err)
	}
	if err := b.Fill(iotest.ErrReader(io.ErrUnexpectedEOF), nil); !errors.Is(err, io.ErrUnexpectedEOF) || string(b.Join(nil)) != "abc" {
		t.Errorf("truncated input: %q, %v", b.Join(nil), err)
	}
}
