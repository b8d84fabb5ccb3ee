package wire

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"
)

func TestWideUvarint(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Random bytes alone would rarely begin with a long number.
		data := rapid.SliceOfN(rapid.ByteRange(0x80, 0xff), 0, 11).Draw(t, "start")
		data = append(data, rapid.SliceOfN(rapid.Byte(), 0, 11).Draw(t, "rest")...)
		want, wantSize := binary.Uvarint(data)
		if got, size := wideUvarint(data); got != want || size != wantSize {
			t.Fatalf("% x: got %d in %d bytes, want %d in %d", data, got, size, want, wantSize)
		}
	})
}
