package rpc

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestWindowAdmitsHonestSenders checks, for any sizes of items and any delay of credit,
// that a sender that respects the window is never rejected, that items come in order, and
// that no item counts as in flight when all were taken. A sender that sends one item more
// than the window allows is rejected.
func TestWindowAdmitsHonestSenders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		window := rapid.IntRange(1, 8).Draw(t, "window")
		windowBytes := rapid.Int64Range(1, 64).Draw(t, "windowBytes")
		w := newWindow(&wire.Request{Stream: true, Window: window, WindowBytes: windowBytes})
		sizes := rapid.SliceOfN(rapid.IntRange(0, 100), 0, 40).Draw(t, "sizes")
		type grant struct{ items, bytes int64 }
		var (
			grants      []grant // credit that is on its way to the sender
			items, size int64   // what is in flight, as far as the sender knows
			sent, got   int
		)
		fits := func() bool {
			return items < int64(window) && (size == 0 || size+int64(sizes[sent]) <= windowBytes)
		}
		send := func() {
			v := codec.Raw(codec.JSON{}, make([]byte, sizes[sent]))
			if !w.addItem(v) {
				t.Fatalf("item %d was rejected, with %d items and %d bytes in flight", sent, items, size)
			}
			items, size, sent = items+1, size+int64(sizes[sent]), sent+1
		}
		take := func() bool {
			a, ok := w.next()
			if !ok {
				return false
			}
			if n := len(a.item.Bytes()); n != sizes[got] {
				t.Fatalf("item %d has %d bytes, want %d", got, n, sizes[got])
			}
			got++
			if w.consume(int64(len(a.item.Bytes()))) {
				n, b := w.credit()
				grants = append(grants, grant{n, b})
			}
			return true
		}
		idle := func() { // the receiver has waited for creditDelay
			if n, b := w.credit(); n > 0 {
				grants = append(grants, grant{n, b})
			}
		}
		receiveCredit := func() {
			items, size = items-grants[0].items, size-grants[0].bytes
			grants = grants[1:]
		}
		for sent < len(sizes) {
			steps := []string{"idle"}
			if fits() {
				steps = append(steps, "send", "send")
			}
			if got < sent {
				steps = append(steps, "take")
			}
			if len(grants) > 0 {
				steps = append(steps, "credit")
			}
			switch rapid.SampledFrom(steps).Draw(t, "step") {
			case "send":
				send()
			case "take":
				take()
			case "credit":
				receiveCredit()
			case "idle":
				for take() {
				}
				idle()
				for len(grants) > 0 {
					receiveCredit()
				}
				if items != 0 || size != 0 {
					t.Fatalf("%d items and %d bytes count as in flight, but all were taken", items, size)
				}
			}
		}
		for take() {
		}
		if got != len(sizes) {
			t.Fatalf("%d items of %d came", got, len(sizes))
		}
		idle()
		for range window {
			if !w.addItem(codec.Raw(codec.JSON{}, nil)) {
				t.Fatal("an item within the window was rejected")
			}
		}
		if w.addItem(codec.Raw(codec.JSON{}, nil)) {
			t.Fatal("an item beyond the window was taken")
		}
	})
}

// TestWindowBoundsEvents checks that events are lost when too many wait, and that items
// are rejected if the call did not ask for a stream.
func TestWindowBoundsEvents(t *testing.T) {
	w := newWindow(&wire.Request{Events: true, Commands: make([]wire.Command, 2)})
	for range 100 {
		w.addEvent(&wire.Event{})
	}
	n := 0
	for _, ok := w.next(); ok; _, ok = w.next() {
		n++
	}
	if n != 2*eventsPerCommand {
		t.Errorf("%d events were kept, want %d", n, 2*eventsPerCommand)
	}
	if w.addEvent(&wire.Event{}); len(w.queue.items) != 1 {
		t.Error("an event was lost although there is space")
	}
	if w.addItem(codec.Raw(codec.JSON{}, nil)) {
		t.Error("an item was added although the call did not ask for a stream")
	}
}

// TestWindowOfSlowReceiver checks that the queue does not outgrow the window in a long
// stream, if the receiver is always a little behind and so never empties the queue.
func TestWindowOfSlowReceiver(t *testing.T) {
	w := newWindow(&wire.Request{Stream: true, Window: streamWindow, WindowBytes: streamWindowBytes})
	item := codec.Raw(codec.JSON{}, []byte("1"))
	fill := func(n int64) {
		for range n {
			if !w.addItem(item) {
				t.Fatal("an item within the window was rejected")
			}
		}
	}
	fill(streamWindow)
	for range 100 * streamWindow {
		if _, ok := w.next(); !ok {
			t.Fatal("the queue is empty: this receiver is not slow")
		}
		if w.consume(1) {
			items, _ := w.credit()
			fill(items)
		}
	}
	if n := cap(w.queue.items); n > 2*streamWindow {
		t.Errorf("the queue of at most %d items has capacity %d", streamWindow, n)
	}
}
