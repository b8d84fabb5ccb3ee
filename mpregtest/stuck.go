package mpregtest

import "github.com/mpreg/mpreg/internal/hook"

func init() { //nolint:gochecknoinits // internal packages cannot import this one
	hook.MakeStuck = func(cluster any, from, to, size int) {
		c, _ := cluster.(*Cluster)
		c.network.makeStuck(c.route(from, to), size)
	}
}

// makeStuck implements [hook.MakeStuck].
func (n *network) makeStuck(r route, size int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stuckSizes == nil {
		n.stuckSizes = make(map[route]int)
	}
	n.stuckSizes[r] = size
	for end := range n.ends {
		if end.route() == r {
			end.out.setStuck(size == 0, size)
		}
	}
}

// clearStuck makes all connections deliver again.
func (n *network) clearStuck() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stuckSizes = nil
	for end := range n.ends {
		end.out.setStuck(false, 0)
	}
}

// route returns the direction in which c writes.
func (c *conn) route() route { return route{c.host.name, c.peer.name} }

// setStuck sets whether the stream is stuck, and the size of a write that makes it so.
func (s *stream) setStuck(stuck bool, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = stuck
	s.stuckSize = size
	s.changed.Broadcast()
}
