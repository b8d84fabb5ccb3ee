package releasetest_test

import (
	"slices"
	"testing"
)

// TestDrain: a node of one version that is told to stop, in a cluster of the other,
// answers what it runs. Callers of both versions, of its own and of other nodes, notice
// nothing.
func TestDrain(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		for _, pair := range [][2]*version{{old, today}, {today, old}} {
			leaving, other := pair[0], pair[1]
			t.Run(leaving.name+" node", func(t *testing.T) {
				by := serve(t, other, "by", settings{})
				stays := serve(t, other, "stays", settings{peers: []*node{by}, locs: ",shared"})
				leaves := serve(t, leaving, "leaves", settings{peers: []*node{by, stays}, locs: ",shared"})

				var callers []*process
				for _, client := range pair {
					callers = append(callers,
						start(t, "", client.program, "load", by.url, "shared", "leaves"),
						start(t, "", client.program, "load", urls(leaves, by), "shared", "leaves"))
				}
				running(t, callers)
				// Both nodes have as much to do, so that both are called on.
				held := make(map[*node][]*process)
				for _, client := range pair {
					for _, n := range []*node{leaves, stays} {
						held[n] = append(held[n],
							start(t, "", client.program, "hold", by.url, n.name),
							start(t, "", client.program, "hold", n.url, n.name))
					}
				}
				for n, clients := range held {
					running(t, clients)
					running(t, slices.Repeat([]*process{n.process}, len(clients)))
				}
				leaves.leave()
				answered(t, leaves, held[leaves])
				for _, p := range callers {
					p.eof()
					p.rest()
				}
				stays.leave()
				answered(t, stays, held[stays])
				by.leave()
			})
		}
	})
}

// running waits until each client has a call that runs, or has run, where it should.
func running(t *testing.T, clients []*process) {
	t.Helper()
	for _, p := range clients {
		if line := p.line(); line != "running" {
			t.Fatalf("%s says %q", p.name, line)
		}
	}
}

// answered holds that the calls that ran when their node was told to stop have ended
// well.
func answered(t *testing.T, n *node, held []*process) {
	t.Helper()
	for _, p := range held {
		if got := p.rest(); got != n.name+"\n" {
			t.Errorf("%s gave %q, want %s", p.name, got, n.name)
		}
	}
}
