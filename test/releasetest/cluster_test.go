package releasetest_test

import (
	"strings"
	"testing"
)

// four starts two nodes of each version, named after it.
func four(t *testing.T, old, today *version) map[string]*node {
	t.Helper()
	nodes := make(map[string]*node)
	var peers []*node
	for _, name := range []string{"old-1", "new-1", "old-2", "new-2"} {
		v := old
		if strings.HasPrefix(name, today.name) {
			v = today
		}
		nodes[name] = serve(t, v, name, settings{peers: peers})
		peers = append(peers, nodes[name])
	}
	return nodes
}

// TestCalls: whichever versions the client, the node that it asks and the nodes that run
// the functions have, every kind of call gives what it always gave.
func TestCalls(t *testing.T) {
	withRelease(t, func(t *testing.T, old, today *version) {
		nodes := four(t, old, today)
		for _, client := range []*version{old, today} {
			for _, by := range []string{"old-1", "new-1"} {
				t.Run(client.name+" client by "+by, func(t *testing.T) {
					if out := run(t, client.program, "calls", nodes[by].url, "old-2", "new-2"); out != "" {
						t.Errorf("it printed %s", out)
					}
				})
			}
		}
		for _, n := range nodes {
			n.leave()
		}
	})
}
