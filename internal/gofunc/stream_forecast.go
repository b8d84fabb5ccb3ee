package gofunc

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/bulk"
)

// firstItemSizes holds the sizes of the items with which a function's latest streams began, or 0 for small ones. It has two
// entries, because many streams begin with a header.
type firstItemSizes [2]atomic.Int64

// An itemForecast predicts the encoded size of a stream's next item, and announces a large one to the caller. The prediction is
// the size of the previous item, or that of the same item in the function's latest stream if that is larger.
//
// It is not safe for concurrent use. A nil *itemForecast is valid, and predicts nothing.
type itemForecast struct {
	first    *firstItemSizes
	position int                // the index of the next item, but at most len(first)
	previous int64              // the size of the previous item, or 0 if that was small
	endItem  func(yielded bool) // the result of Caller.BeginItem
}

// next returns the prediction in bytes, which is 0 for a small item.
func (f *itemForecast) next() int64 {
	if f.position < len(f.first) {
		return max(f.previous, f.first[f.position].Load())
	}
	return f.previous
}

// begin is called before the function builds an item. It may wait for memory.
func (f *itemForecast) begin(ctx context.Context, caller Caller) (err error) {
	if f != nil && f.next() > 0 {
		f.endItem, err = caller.BeginItem(ctx, f.next)
	}
	return err
}

// end tells the caller that the item is no longer being built. It is idempotent.
func (f *itemForecast) end(yielded bool) {
	if f != nil && f.endItem != nil {
		f.endItem(yielded)
		f.endItem = nil
	}
}

// observe records the size of the current item, or an estimate of it.
func (f *itemForecast) observe(size int64) {
	if f == nil {
		return
	}
	if size <= bulk.Small {
		size = 0
	}
	f.previous = size
	// Streams of small items only read the shared sizes, so that they do not contend for that memory.
	if f.position < len(f.first) && f.first[f.position].Load() != size {
		f.first[f.position].Store(size)
	}
}

// advance records the size of an item that has been encoded, and moves on to the next one.
func (f *itemForecast) advance(size int64) {
	f.observe(size)
	if f != nil && f.position < len(f.first) {
		f.position++
	}
}
