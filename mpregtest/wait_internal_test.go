package mpregtest

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
)

// TestViews: the differences that keep nodes from agreeing. Node a knows itself
// and b, c offers something, and d was killed.
func TestViews(t *testing.T) {
	offers := func(ids ...string) map[string]string {
		known := make(map[string]string)
		for _, id := range ids {
			known[id] = "nothing"
		}
		return known
	}
	gone := map[string]string{"d": "node-3"}
	for name, row := range map[string]struct {
		knows        map[string]string
		partB, partC int
		want         []string
	}{
		"all": {map[string]string{"a": "nothing", "b": "nothing", "c": "something"}, 0, 0, nil},
		"old offer": {offers("a", "b", "c"), 0, 0, []string{
			"node-0 has outdated registrations for node-2: got\n    nothing\n  want\n    something",
		}},
		"not all":            {offers("a"), 0, 0, []string{"node-0 has not discovered node-1", "node-0 has not discovered node-2"}},
		"not itself":         {offers("b"), 0, 1, []string{"node-0 has not discovered node-0"}},
		"all of its part":    {offers("a", "b"), 0, 1, nil},
		"all but frozen":     {offers("a", "b"), 0, noPart, nil},
		"alone":              {offers("a"), 1, noPart, nil},
		"of another part":    {offers("a", "b", "c"), 0, 1, []string{"node-0 still lists the unreachable node-2 as alive"}},
		"of two others":      {offers("a", "b"), 1, 2, []string{"node-0 still lists the unreachable node-1 as alive"}},
		"frozen":             {offers("a", "b"), noPart, noPart, []string{"node-0 still lists the frozen node-1 as alive"}},
		"killed":             {offers("a", "d"), 1, 1, []string{"node-0 still lists the stopped or killed node-3 as alive"}},
		"not of the cluster": {offers("a", "stranger"), 1, 1, nil},
	} {
		views := []view{
			{name: "node-0", id: "a", members: row.knows},
			{name: "node-1", id: "b", part: row.partB, members: offers("b")},
			{name: "node-2", id: "c", part: row.partC, members: map[string]string{"c": "something"}},
		}
		got := views[0].mismatches(views, gone)
		slices.Sort(got)
		if diff := cmp.Diff(row.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// TestConvergenceConditions: what WaitConverged waits for besides the nodes' views of each
// other.
func TestConvergenceConditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCluster(t, 1)
		p := c.nodes[0].process
		says := func(want string) {
			t.Helper()
			if got := strings.Join(c.mismatches(), "\n"); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}

		near, err := c.clients.dial(t.Context(), "tcp", "node-0:80")
		if err != nil {
			t.Fatal(err)
		}
		says("")
		near.Close()
		synctest.Wait()
		says("")

		if near, err = c.clients.dial(t.Context(), "tcp", "node-0:80"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		p.host.Close()
		<-p.done
		says("client has not noticed that its connection to node-0:80 was lost\nnode-0 stopped serving: " + p.err.Error())
		near.Close()
		c.nodes[0].Kill() // so that a failure to serve is not reported as one of this test
		says("")
	})
}

// TestNodesDialFromTheirHosts: otherwise Kill would not cut the connections
// that a node dialed.
func TestNodesDialFromTheirHosts(t *testing.T) {
	c := NewCluster(t, 3)
	dialed := 0
	for _, node := range c.nodes {
		for _, conn := range node.process.host.open() {
			if !strings.HasPrefix(conn.local.String(), node.host+":") || !strings.HasPrefix(conn.remote.String(), "node-") {
				t.Errorf("%s has a connection from %s to %s", node.host, conn.local, conn.remote)
			}
			if !strings.HasSuffix(conn.local.String(), ":80") {
				dialed++
			}
		}
	}
	if dialed < 3 {
		t.Errorf("of the links between 3 nodes %d were dialed by one of them", dialed)
	}
}
