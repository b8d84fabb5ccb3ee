package cborhead

import (
	"bytes"
	"math"
	"testing"
)

func TestRoundTrip(t *testing.T) {
	for n, want := range map[uint64][]byte{
		0: {0x80}, 23: {0x97}, 24: {0x98, 24}, 255: {0x98, 255}, 256: {0x99, 1, 0}, 65535: {0x99, 255, 255},
		65536: {0x9a, 0, 1, 0, 0}, math.MaxUint32 + 1: {0x9b, 0, 0, 0, 1, 0, 0, 0, 0},
	} {
		head := Append(nil, Array, n)
		if !bytes.Equal(head, want) || n <= math.MaxInt32 && Size(int(n)) != len(want) {
			t.Errorf("%d: wrote % x, want % x", n, head, want)
		}
		if major, got, next := Read(head, 0); major != Array || got != n || next != len(head) {
			t.Errorf("%d: read major type %#x, %d and index %d", n, major, got, next)
		}
		if _, _, next := Read(head[:len(head)-1], 0); next != Malformed {
			t.Errorf("%d: read a truncated head", n)
		}
	}
}

func TestMalformed(t *testing.T) {
	for _, first := range []byte{Uint | 28, Array | 31, Break, Simple, Simple | 19, Simple | 24} {
		if _, _, next := Read(append([]byte{first}, make([]byte, 16)...), 0); next != Malformed {
			t.Errorf("read %#x", first)
		}
	}
	if _, _, next := Read([]byte{0}, Malformed); next != Malformed {
		t.Error("read at a negative index")
	}
}
