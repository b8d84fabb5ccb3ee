package rpc

import (
	"context"
	"testing"

	"github.com/mpreg/mpreg/internal/link"
)

// TestAwaitAccepted checks that AwaitHandshake succeeds if the other end was accepted at the
// moment when ctx ended: there may already be calls on the link.
func TestAwaitAccepted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	p := &Peer{Link: new(link.Link), accepted: make(chan struct{})}
	p.Accept()
	for range 100 {
		if err := p.AwaitHandshake(ctx); err != nil {
			t.Fatal(err)
		}
	}
}
