package bulk

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// Each function matches its standard equivalent at sizes around the thresholds.
func TestCopies(t *testing.T) {
	random := make([]byte, 2*chunkThreshold)
	rand.NewChaCha8([32]byte{}).Read(random)
	sizes := []int{0, 1, chunkThreshold, chunkThreshold + 1, chunkThreshold + chunkSize, chunkThreshold + chunkSize + 1}
	for _, n := range sizes {
		src := random[len(random)-n:]
		if got := Clone(src); got == nil || !bytes.Equal(got, src) || n > 0 && &got[0] == &src[0] {
			t.Errorf("Clone of %d bytes is no copy of them", n)
		}
		if String(src) != string(src) {
			t.Errorf("String of %d bytes differs", n)
		}
		for _, has := range sizes {
			dst := random[:has:has]
			if want := slices.Concat(dst, src); !bytes.Equal(Append(dst, src), want) || !bytes.Equal(Append(dst, string(src)), want) {
				t.Errorf("Append of %d bytes to %d differs", n, has)
			}
			if got := Grow(dst, n); !bytes.Equal(got, dst) || cap(got) < has+n {
				t.Errorf("Grow of %d bytes by %d has room for %d, or differs", has, n, cap(got))
			}
		}
	}
	if Clone(nil) != nil {
		t.Error("Clone(nil) is not nil")
	}
}

// TestCopyIsPreemptible: on a single core, another goroutine runs many times during one copy.
func TestCopyIsPreemptible(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const pieces = 100
	src, copied := make([]byte, pieces*chunkSize), make(chan []byte, 1)
	go func() { copied <- Clone(src) }()
	turns := 0
	for ; len(copied) == 0; turns++ {
		runtime.Gosched()
	}
	if turns < pieces/2 {
		t.Errorf("%d turns during %d pieces", turns, pieces)
	}
}
