package codec_test

import (
	"strconv"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/codec"
)

func TestIndexConcurrent(t *testing.T) {
	v, err := codec.Encode(codec.JSON{}, make([]int, 50_000))
	if err != nil {
		t.Fatal(err)
	}
	x := codec.NewIndex(v)
	var all sync.WaitGroup
	for g := range 4 {
		all.Go(func() {
			for i := g; i < 50_000; i += 997 {
				if part, ok := x.Get(strconv.Itoa(i)); !ok || part.String() != "0" {
					t.Errorf("element %d is %v, %t", i, part, ok)
				}
			}
		})
	}
	all.Wait()
}
