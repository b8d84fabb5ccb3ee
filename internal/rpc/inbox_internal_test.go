package rpc

import (
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// TestInboxBoundsEvents checks that events are lost when too many wait, and that items
// are rejected if the call did not ask for a stream.
func TestInboxBoundsEvents(t *testing.T) {
	p := &Peer{remoteHello: new(wire.Hello)}
	in := p.openInbox(&wire.Request{Events: true, Commands: make([]wire.Command, 2)}, nil)
	c := &streamCall{inbox: in}
	for range 2 { // delivering events makes space for more
		for range 100 {
			in.addEvent(&wire.Event{})
		}
		events := new(eventCounter)
		c.receiver = events
		if err := c.drain(t.Context()); err != nil || events.n != 2*eventsPerCommand {
			t.Errorf("%d events were kept, want %d: %v", events.n, 2*eventsPerCommand, err)
		}
	}
	if in.addItem(chunk.Item{}) {
		t.Error("an item was added although the call did not ask for a stream")
	}
}

type eventCounter struct {
	Receiver
	n int
}

func (c *eventCounter) Event(*wire.Event) { c.n++ }
