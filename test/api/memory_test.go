package mpreg_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestLargeResultsAreReleased: a node keeps the memory of a call for the next one, but not a large result with it.
func TestLargeResultsAreReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		network := testkit.NewNetwork("node")
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithListener(network["node"]))
		var result weak.Pointer[byte]
		testkit.Must(t, s.Register("large", func() (mpreg.Value, error) {
			data, err := codec.CBOR{}.Append(nil, make([]byte, size))
			result = weak.Make(&data[0])
			return codec.Raw(codec.CBOR{}, data), err
		}))
		c := nodetest.Connect(t, "ws://node", mpreg.WithDialer(network.Dial), mpreg.WithCodec(codec.CBOR{}))
		if got, err := mpreg.Call[[]byte](t.Context(), c, "large"); err != nil || len(got) != size {
			t.Fatalf("%d bytes, want %d: %v", len(got), size, err)
		}
		synctest.Wait() // the node finishes the call after it has sent the response
		runtime.GC()    // only one: what a sync.Pool holds outlives it
		if result.Value() != nil {
			t.Error("the result is still reachable after one garbage collection")
		}
	})
}
