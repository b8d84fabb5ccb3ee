package gofunc_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A forecastRecorder records the predicted size of each item, in KiB.
type forecastRecorder struct {
	discarder
	t         *testing.T
	returned  bool         // the iterator has returned
	predict   func() int64 // the current stream's argument of BeginItem, or nil
	building  int64        // the prediction for the item that has begun, or 0
	predicted []int64      // the value of building whenever the function has resumed
}

func (r *forecastRecorder) BeginItem(_ context.Context, size func() int64) (func(bool), error) {
	r.predict = size
	r.building = size() >> 10
	return func(yielded bool) {
		if yielded == r.returned {
			r.t.Errorf("an item ends as yielded: %v, although the function has returned: %v", yielded, r.returned)
		}
		if r.building == 0 {
			r.t.Error("an item has ended twice")
		}
		r.building = 0
	}, nil
}

func (r *forecastRecorder) BeginCopy(size int64) error {
	if r.predict != nil && r.predict()>>10 < size>>10 {
		r.t.Errorf("while an item of %d bytes is encoded, only %d are predicted", size, r.predict())
	}
	return nil
}

func (r *forecastRecorder) Emit(context.Context, codec.Value) error {
	if r.building != 0 {
		r.t.Error("an item still counts as being built while it waits for its reader")
	}
	return nil
}

func TestLargeItemsArePredicted(t *testing.T) {
	r := &forecastRecorder{discarder: discarder{codec.JSON{}}, t: t}
	var sizes []int
	f := newFunc(t, func() iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for _, kib := range sizes {
				r.predicted = append(r.predicted, r.building)
				yield(strings.Repeat("x", kib<<10), nil)
			}
			r.predicted = append(r.predicted, r.building)
			r.returned = true
		}
	})
	// Each stream is predicted from the earlier ones. The last prediction is for an item that does not come.
	for _, stream := range []struct {
		name  string
		sizes []int
		want  []int64
	}{
		{"the first stream", []int{64, 32, 16}, []int64{0, 64, 32, 16}},
		{"a snapshot and its changes", []int{8, 1, 1}, []int64{64, 32, 0, 0}},
		{"a header and its rows", []int{1, 64, 1, 32}, []int64{8, 0, 64, 0, 32}},
		{"small items after a header", []int{1, 1}, []int64{0, 64, 0}},
		{"only small items", []int{1, 1}, []int64{0, 0, 0}},
	} {
		sizes = stream.sizes
		r.returned = false
		r.predict = nil
		r.predicted = nil
		_, err := f.Call(t.Context(), nil, nil, r)
		testkit.Must(t, err)
		if !slices.Equal(r.predicted, stream.want) {
			t.Errorf("%s: got predictions of %v KiB, want %v", stream.name, r.predicted, stream.want)
		}
		if r.building != 0 {
			t.Errorf("%s: an item still counts after the stream", stream.name)
		}
	}
}

// A starvedCaller has no memory for a large item, so BeginItem waits until its context is done.
type starvedCaller struct {
	discarder
	waits int
}

func (c *starvedCaller) BeginItem(ctx context.Context, _ func() int64) (func(bool), error) {
	c.waits++
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestStreamThatGivesUpItsWaitBuildsNoItem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls, items int
		f := newFunc(t, func() iter.Seq2[string, error] {
			calls++
			return func(yield func(string, error) bool) {
				for more := true; more; items++ {
					more = yield(strings.Repeat("x", 64<<10), nil)
				}
			}
		})
		// The first stream waits for its second item. The second stream waits for its first.
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := f.Call(ctx, nil, nil, &starvedCaller{discarder: discarder{codec.JSON{}}})
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) || calls != 1 || items != 1 {
				t.Errorf("got the error %v after %d calls and %d items, want a timeout after one of each", err, calls, items)
			}
		}
	})
}

func TestReturnReleasesAGoroutineThatWaitsForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFunc(t, func() iter.Seq2[string, error] {
			return func(yield func(string, error) bool) {
				go yield(strings.Repeat("x", 64<<10), nil)
				synctest.Wait()
			}
		})
		c := &starvedCaller{discarder: discarder{codec.JSON{}}}
		_, err := f.Call(t.Context(), nil, nil, c)
		testkit.Must(t, err)
		if c.waits != 1 {
			t.Errorf("got %d waits for memory, want 1", c.waits)
		}
	})
}

// A goneReader is a caller that takes no more items.
type goneReader struct{ starvedCaller }

func (*goneReader) Emit(context.Context, codec.Value) error { return io.ErrClosedPipe }

func TestFailedStreamDoesNotWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFunc(t, func() iter.Seq2[string, error] {
			return func(yield func(string, error) bool) { yield(strings.Repeat("x", 64<<10), nil) }
		})
		c := &goneReader{starvedCaller{discarder: discarder{codec.JSON{}}}}
		if _, err := f.Call(t.Context(), nil, nil, c); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("got the error %v, want that of Emit", err)
		}
	})
}
