package mpreg_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestLargeResultsAreLetGo: a node keeps the memory of a call for the next one, but not a large result with it.
func TestLargeResultsAreLetGo(t *testing.T) {
	const tries, size = 20, 1 << 20
	var freed [tries]chan struct{} // one for each try, so that a late result does not stand before the next
	for try := range freed {
		freed[try] = make(chan struct{})
	}
	s := testkit.Serve(t, mpreg.Config{})
	testkit.Must(t, s.Register("large", func(try int) (mpreg.Value, error) {
		data, err := codec.CBOR{}.Append(nil, make([]byte, size))
		runtime.AddCleanup(&data[0], func(try int) { close(freed[try]) }, try)
		return codec.Raw(codec.CBOR{}, data), err
	}))
	c := testkit.Connect(t, s.URL(), mpreg.WithCodec(codec.CBOR{}))
	for try := range tries { // the call may not have ended yet when its caller has the answer
		if got, err := mpreg.Call[[]byte](t.Context(), c, "large", try); err != nil || len(got) != size {
			t.Fatalf("%d bytes, want %d: %v", len(got), size, err)
		}
		runtime.GC() // only one: what a sync.Pool holds outlives it
		select {
		case <-freed[try]:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
	t.Errorf("none of %d results was free after the first collection of garbage", tries)
}
