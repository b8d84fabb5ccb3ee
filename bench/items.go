package main

import (
	"errors"
	"fmt"
	"iter"
	"time"
)

// Bytes of data in a stream item.
const (
	smallItem = 16          // about 30 B with the name and the number
	bulkItem  = 32<<10 - 32 // the whole message fits one of grpc-go's pooled buffers
)

// The last item has a name of its own, so that a receiver notices a truncated stream.
const (
	itemName     = "sensor-17"
	lastItemName = "last-item"
)

// feed describes a stream of numbered items. Its fields are exported for the codecs.
type feed struct {
	Bytes int           // of data in each item
	Items int           // the stream ends after this many items, unless it is 0
	Span  time.Duration // the sender stops after this time, unless it is 0
}

// items produces the stream.
func (f feed) items() iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		var end <-chan struct{}
		if f.Span > 0 {
			end = after(f.Span)
		}
		item := newMessage(f.Bytes)
		item.Name = itemName
		for ; item.N+1 != f.Items && !closed(end); item.N++ {
			if !yield(item, nil) {
				return
			}
		}
		item.Name = lastItemName
		yield(item, nil)
	}
}

// countItems consumes the stream of a feed and checks every item. With an error, it returns the number
// of items before it.
func countItems(bytes int, items iter.Seq2[Message, error]) (int, error) {
	want := newMessage(bytes)
	complete := false
	for item, err := range items {
		if err != nil {
			return want.N, err
		}
		complete = item.Name == lastItemName
		want.Name = itemName
		if complete {
			want.Name = lastItemName
		}
		if !item.equal(want) {
			return want.N, fmt.Errorf("wrong item %d: got %q, %d, or different data", want.N, item.Name, item.N)
		}
		want.N++
	}
	if !complete {
		return want.N, errors.New("the stream ended before its last item")
	}
	return want.N, nil
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
