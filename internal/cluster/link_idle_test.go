package cluster

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/testkit"
)

// busySession is a session with calls that wait for their responses.
type busySession struct {
	Session
	pending int
}

func (s *busySession) PendingCalls() int { return s.pending }

func TestOnlyIdleLinkIsRetired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t)
		c.table.machine = gossip.New(0, gossip.Config{ID: c.node.ID, Rand: rand.New(rand.NewPCG(1, 1))})
		m := c.table.ensureMember("a")
		calls := new(busySession)
		l := &Link{member: m, session: calls, gossiped: true, ended: make(chan struct{})}
		l.Peer = rpc.New(nil, "", nil)
		m.links = []*Link{l}
		m.chooseBest(c.node.ID)
		check := func(after time.Duration, state string, want bool) {
			t.Helper()
			testkit.Pass(after)
			c.table.retireUnused(m.ID, new(effects))
			if l.retired != want {
				t.Fatalf("a link %s: retired = %t, want %t", state, l.retired, want)
			}
		}
		l.uses.Add(1)
		check(linkIdleTimeout, "with a recent call", false)
		calls.pending = 1
		check(linkIdleTimeout, "with a pending call", false)
		calls.pending = 0
		check(linkIdleTimeout/2, "that has just become idle", false)
		check(linkIdleTimeout/2, "that has stayed idle", true)
	})
}
