package poison_test

import (
	"bytes"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/poison"
)

func TestBytes(t *testing.T) {
	for size := range 20 {
		b := bytes.Repeat([]byte{'a'}, size+1)
		want := bytes.Clone(b)
		if poison.Enabled {
			copy(want, bytes.Repeat([]byte{0xfc}, size))
		}
		if poison.Bytes(b[:size]); !bytes.Equal(b, want) {
			t.Errorf("got %q, want %q", b, want)
		}
	}
}

func TestPut(t *testing.T) {
	var pool sync.Pool
	reused := false
	for range 100 { // a pool may drop any object
		poison.Put(&pool, new(int))
		reused = reused || pool.Get() != nil
	}
	if reused == poison.Enabled {
		t.Errorf("reused = %t with poison mode = %t", reused, poison.Enabled)
	}
}
