package conformance_test

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"reflect"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// This file has both ends of an input stream in the JSON protocol: the websocket caller's and the worker's.

const (
	itemOverhead = 64       // what an item costs besides its message
	inputWindow  = 16 << 10 // of the worker
)

// An upload sends the input stream of a socket's request.
type upload struct {
	credit atomic.Int64
	pulled chan struct{} // signaled when the credit has grown
}

func (u *upload) grant(bytes int) {
	u.credit.Add(int64(bytes))
	select {
	case u.pulled <- struct{}{}:
	default:
	}
}

// awaitCredit reports false if ctx is done before an item may be sent.
func (u *upload) awaitCredit(ctx context.Context) bool {
	for u.credit.Load() <= 0 && ctx.Err() == nil {
		select {
		case <-u.pulled:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// send sends the items for request id until ctx is done.
func (u *upload) send(ctx context.Context, s *socket, id string, items iter.Seq2[json.RawMessage, error]) {
	if !u.awaitCredit(ctx) {
		return
	}
	sent := 0
	for item, err := range items {
		if err != nil {
			s.write(message{Role: "cancel", U: id})
			return
		}
		size := s.write(message{Role: "input", U: id, Item: item})
		u.credit.Add(-int64(size + itemOverhead))
		sent++
		if !u.awaitCredit(ctx) {
			return
		}
	}
	if ctx.Err() == nil {
		s.write(message{Role: "input-end", U: id, Items: &sent})
	}
}

type parts = iter.Seq2[part, error]

// inputPosition returns the argument of fn that is an input stream, or -1.
func inputPosition(fn any) int {
	t := reflect.TypeOf(fn)
	for i := range t.NumIn() {
		if t.In(i) == reflect.TypeFor[parts]() {
			return i - 1 // after the context
		}
	}
	return -1
}

// A download receives the input stream of a worker's call.
type download struct {
	socket   *socket
	call     message
	messages chan message // has room for a full window and the end
	failure  error        // what the function got instead of an item
}

func newDownload(s *socket, call message) *download {
	return &download{socket: s, call: call, messages: make(chan message, inputWindow/itemOverhead+1)}
}

// parts returns the stream as the argument of a function with the context ctx.
func (d *download) parts(ctx context.Context) parts {
	return func(yield func(part, error) bool) {
		d.failure = d.receive(ctx, yield)
		if d.failure != nil {
			yield(part{}, d.failure)
		}
	}
}

func (d *download) receive(ctx context.Context, yield func(part, error) bool) error {
	credit := inputWindow
	for n := 0; ctx.Err() == nil; n++ {
		d.socket.write(message{Role: "pull", U: d.call.U, Bytes: credit})
		var m message
		select {
		case m = <-d.messages:
		case <-ctx.Done():
			return ctx.Err()
		}
		var item part
		switch {
		case m.Items != nil && *m.Items != n:
			return fmt.Errorf("the node reported %d items, received %d", *m.Items, n)
		case m.Items != nil:
			return nil
		case json.Unmarshal(m.Item, &item) != nil:
			return &mpreg.Error{Code: mpreg.InvalidArgument, Message: "not a part", Details: details{"argument": *d.call.Input, "item": n}}
		case !yield(item, nil):
			return nil
		}
		credit = m.size + itemOverhead
	}
	return ctx.Err()
}

// listedParts decodes a list that takes the place of a stream.
func listedParts(arg json.RawMessage) (parts, error) {
	var list []part
	err := json.Unmarshal(arg, &list)
	return func(yield func(part, error) bool) {
		for _, item := range list {
			if !yield(item, nil) {
				return
			}
		}
	}, err
}
