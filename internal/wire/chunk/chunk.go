// Package chunk keeps the large items of streams in pooled memory.
package chunk

import (
	"bytes"
	"context"
	"io"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire"
)

// Size is the best size for the items of a stream of bytes. With its headers, such an item fits a
// pooled segment and one loopback packet, and is not a large frame.
const Size = bulk.SegmentSize - headers

// headers exceeds the bytes that a frame adds to its item.
const headers = 128

// SizeWithin is like Size for frames of at most limit bytes. A limit that is not positive is none.
func SizeWithin(limit int64) int64 {
	if limit <= 0 {
		return Size
	}
	return min(Size, max(limit-headers, 1))
}

// An Item is an item of a stream that may be in pooled memory. Without pooling, the garbage collector
// would cost an upload as much as the network does.
type Item struct {
	Value   codec.Value
	Segment []byte // holds Value; nil if that is not pooled
}

// Copy returns a copy of data as a CBOR byte string.
func Copy(data []byte) Item {
	head := wire.ByteStringHead(len(data))
	data, segment := Join(head, data)
	return Item{codec.Raw(codec.CBOR{}, data), segment}
}

// Join returns a copy of head and data. It is also the segment, unless it has too few or too many bytes to pool.
func Join(head, data []byte) (joined, segment []byte) {
	size := len(head) + len(data)
	if size <= bulk.Small || size > bulk.SegmentSize {
		return bulk.Append(bytes.Clone(head), data), nil
	}
	segment = append(append(bulk.Get(size), head...), data...)
	return segment, segment
}

// Free empties c and recycles its memory. Calling it is optional.
func (c *Item) Free() {
	bulk.Put(c.Segment)
	*c = Item{}
}

// A Recycler is a [wire.Source] that can reuse the memory of its items.
type Recycler interface {
	// Recycle reports that nothing refers to the item that Next returned last.
	Recycle()
}

// Recycle calls [Recycler.Recycle] if source has that method.
func Recycle(source wire.Source) {
	if r, ok := source.(Recycler); ok {
		r.Recycle()
	}
}

// Push passes the items of any source to send, by the rules of [wire.Pusher].
func Push(ctx context.Context, source wire.Source, send func(codec.Value) error) error {
	if p, ok := source.(wire.Pusher); ok {
		return p.Push(ctx, send)
	}
	for ctx.Err() == nil {
		item, err := source.Next(ctx)
		if err == io.EOF { //nolint:errorlint // a wrapped EOF is a failure
			return nil
		}
		if err != nil {
			return err
		}
		if err := send(item); err != nil {
			return err
		}
		Recycle(source)
	}
	return ctx.Err()
}
