package mpreg_test

import (
	"bytes"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// echoAtEnd keeps all items until its input has ended.
func echoAtEnd[T any](in iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var kept []T
		for item, err := range in {
			if err != nil {
				yield(item, err)
				return
			}
			kept = append(kept, item)
		}
		for _, item := range kept {
			yield(item, nil)
		}
	}
}

// TestItemsSurviveReusedBuffers keeps items of all pooled sizes, whose sender overwrites each with the next.
func TestItemsSurviveReusedBuffers(t *testing.T) {
	sizes := []int{10, 5000, 5000, 20, 33_000, 33_000, 33_000, 65_000, 600_000, 100_000, 100_000, 10}
	content := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, sizes[i]) }
	items := iter.Seq[mpreg.Value](func(yield func(mpreg.Value) bool) {
		var buf []byte
		for i := range sizes {
			buf, _ = codec.CBOR{}.Append(buf[:0], content(i))
			yield(codec.Raw(codec.CBOR{}, buf))
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.Node(1).Server().MustRegister("bytes", echoAtEnd[[]byte])
		c.Node(1).Server().MustRegister("values", echoAtEnd[mpreg.Value])
		c.WaitConverged()
		for _, client := range []*mpreg.Client{c.Node(0).Client(), c.Node(1).Client(), c.Node(0).Server().Client(), c.Node(1).Server().Client()} {
			for _, fn := range []string{"bytes", "values"} {
				var kept []mpreg.Value
				for v, err := range client.With(mpreg.UseCodec(codec.CBOR{})).Stream(t.Context(), fn, items) {
					testkit.Must(t, err)
					kept = append(kept, v)
				}
				var decoded [][]byte
				for item, err := range mpreg.Stream[[]byte](t.Context(), client.With(mpreg.UseCodec(codec.CBOR{})), fn, items) {
					testkit.Must(t, err)
					decoded = append(decoded, item)
				}
				for v, err := range mpreg.Stream[mpreg.Value](t.Context(), client.With(mpreg.ReuseItems()), fn, items) {
					testkit.Must(t, err)
					kept = append(kept, v)
				}
				for i, v := range kept {
					i %= len(sizes)
					var got []byte
					if err := v.Decode(&got); err != nil || !bytes.Equal(got, content(i)) || !bytes.Equal(decoded[i], got) {
						t.Errorf("%s: item %d has changed: %v", fn, i, err)
					}
				}
			}
		}
	})
}
