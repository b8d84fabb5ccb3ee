package gofunc

import (
	"bytes"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/poison"
)

const (
	// maxKeptBytes limits the buffer that a stream keeps between items, while it may be idle.
	maxKeptBytes = 4 << 10

	// maxReusedBytes limits the buffers that it borrows instead. A larger item has its own memory.
	maxReusedBytes = 512 << 10
)

var largeItemBuffers = sync.Pool{New: func() any { return new([]byte) }}

// An itemBuffer holds the encoding of one stream item at a time.
type itemBuffer struct {
	data     []byte
	borrowed *[]byte // from largeItemBuffers; may be nil
	large    bool    // the latest item was, so the next one probably is
}

// encode returns the encoding of item, which is valid until release.
func (b *itemBuffer) encode(c codec.Codec, item any) (codec.Value, error) {
	if b.large {
		b.borrowed, _ = largeItemBuffers.Get().(*[]byte)
		b.data = *b.borrowed
	}
	data, err := c.Append(b.data[:0], item)
	b.large = len(data) > maxKeptBytes && len(data) <= maxReusedBytes
	b.data = nil
	if cap(data) <= maxReusedBytes {
		b.data = data
	}
	return codec.Raw(c, data), err
}

// release ends the use of the latest item.
func (b *itemBuffer) release() {
	poison.Bytes(b.data)
	switch {
	case b.borrowed != nil:
		*b.borrowed = b.data
		largeItemBuffers.Put(b.borrowed)
		b.borrowed = nil
		b.data = nil
	case cap(b.data) > maxKeptBytes:
		b.data = nil
	}
}

// Retain returns an item that was passed to [Caller.Emit] in a form that stays valid. It does not copy the largest ones.
func Retain(item codec.Value) codec.Value {
	if len(item.Bytes()) > maxReusedBytes {
		return item
	}
	return codec.Raw(item.Codec(), bytes.Clone(item.Bytes()))
}
