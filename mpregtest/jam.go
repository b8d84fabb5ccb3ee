package mpregtest

import "github.com/mpreg/mpreg/internal/hook"

func init() { //nolint:gochecknoinits // internal packages cannot import this one
	hook.Jam = func(cluster any, from, to, size int) {
		c, _ := cluster.(*Cluster)
		c.network.jam(c.route(from, to), size)
	}
}

// jam implements [hook.Jam].
func (n *network) jam(r route, size int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.jams == nil {
		n.jams = make(map[route]int)
	}
	n.jams[r] = size
	for end := range n.ends {
		if end.route() == r {
			end.out.jam(size == 0, size)
		}
	}
}

// unjam ends all jams.
func (n *network) unjam() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.jams = nil
	for end := range n.ends {
		end.out.jam(false, 0)
	}
}

// route returns the direction in which c writes.
func (c *conn) route() route { return route{c.host.name, c.peer.name} }

// jam sets whether the stream is stuck, and the size of a write that makes it so.
func (s *stream) jam(stuck bool, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stuck = stuck
	s.jamSize = size
	s.changed.Broadcast()
}
