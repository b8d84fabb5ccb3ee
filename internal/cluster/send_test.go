package cluster

import (
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestSendOutlastsLostLink: if the link that a call waited for is gone before the request is sent, the call
// takes the next one.
func TestSendOutlastsLostLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		c.setNetwork(new(fakeNetwork))
		m := addMember(c, "a", gossip.Alive)
		links := []*fakeSession{addLink(t, c, "a", 0, false), addLink(t, c, "a", 0, false)}
		go c.Send(t.Context(), m, new(wire.Request), new(route.Query), nil)
		for i, l := range links {
			synctest.Wait()
			l.Peer.Fail(ErrNoLink) // so that it rejects the request
			c.HandleGossip(&l.Link, new(wire.Gossip), 0)
			synctest.Wait()
			if got := l.uses.Load(); got != 1 {
				t.Errorf("link %d was offered %d requests, want 1", i, got)
			}
			c.RemoveLink(&l.Link, nil)
		}
		synctest.Wait()
	})
}
