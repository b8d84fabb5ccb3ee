package cluster

import "testing"

// Two nodes have dialed each other, and one begins to drain. Its peer must choose the link that it would have chosen
// anyway, wherever the GOAWAY arrives first, because the draining node has retired the other.
func TestDrainDoesNotChangeChoiceOfLink(t *testing.T) {
	for _, first := range []string{"chosen", "duplicate"} {
		links := map[string]*Link{"chosen": {dialed: true, seq: 1}, "duplicate": {gossiped: true, seq: 2}}
		links[first].gotGoaway = true
		links[first].peerDraining = true
		m := &Member{links: []*Link{links["duplicate"], links["chosen"]}}
		m.ID = "b"
		m.chooseBest("a")
		if m.Link() != links["chosen"] || links["chosen"].retired {
			t.Errorf("after a GOAWAY on the %s link, the node gives up the one that the lower ID dialed", first)
		}
	}
}
